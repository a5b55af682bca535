// @ts-check
// Reorders the results of Zensical's search worker, to which search.py appends this file. Zensical
// splits a name into words and has no weights for pages, so it cannot tell a definition from a
// mention. Results of the same rank stay in Zensical's order.

/** @typedef {{location: string, names?: string[]}} Entry  The page makes the location absolute. */
/** @typedef {{id: number, from: number, size: number}} Page */
/** @typedef {{input: unknown, page?: Page}} Query */
/** @typedef {{items: {id: number}[], pagination: {total: number, prev?: Page, next?: Page}}} Results */
/** @typedef {{type: number, data: unknown}} Message */

// Zensical's message types.
const SETUP = 0;
const RESULTS = 3;

const PAGE_SIZE = 10;

const engine = /** @type {(event: {data: Message}) => void} */ (/** @type {unknown} */ (globalThis.onmessage));
const respond = globalThis.postMessage.bind(globalThis);

/** @type {Entry[]} */
let entries = [];

/**
 * Returns the rank of an entry for the text that was typed. Lower ranks come first.
 * @param {Entry} entry
 * @param {string} text
 */
function rank({ location, names }, text) {
  if (location.includes("/CHANGELOG.html")) return 6;
  if (!names) return 4; // a section of the manual
  if (names.includes(text)) return 0;
  // Ordinary words, such as "lock" or "timeout", are part of hundreds of names.
  if (!/[-_.A-Z]/.test(text)) return 5;
  if (names.some((name) => name.endsWith(` ${text}`) || name.endsWith(`.${text}`))) return 1;
  // A capitalized word, such as "Kubernetes" or "TLS", must match a name in full.
  if (!/[-_.]|[a-z][A-Z]/.test(text)) return 5;
  const lower = text.toLowerCase();
  if (names.some((name) => name.toLowerCase().endsWith(lower))) return 2;
  return names.some((name) => name.toLowerCase().includes(lower)) ? 3 : 5;
}

/**
 * Returns the engine's response to a message.
 * @param {Message} message
 * @returns {Promise<Message>}
 */
function ask(message) {
  return new Promise((resolve) => {
    globalThis.postMessage = resolve;
    engine({ data: message });
  });
}

/**
 * Returns one page of a query's reordered results, or the engine's error.
 * @param {Message} message
 * @returns {Promise<Message>}
 */
async function search(message) {
  const query = /** @type {Query} */ (message.data);
  // Names are often typed as in code: $COXSWAIN_FENCE or client.consume().
  const text = typeof query.input === "string" ? query.input.trim().replace(/^\$(?=\w)|(?<=\w)\(\)$/g, "") : "";
  /** @param {Page} [page] */
  const askFor = (page) => ask({ ...message, data: { ...query, input: text || query.input, page } });
  let response = await askFor();
  if (response.type !== RESULTS) return response;
  const { total, next } = /** @type {Results} */ (response.data).pagination;
  if (next) response = await askFor({ ...next, from: 0, size: total });
  if (response.type !== RESULTS) return response;

  const results = /** @type {Results} */ (response.data);
  const ranks = new Map(results.items.map(({ id }) => [id, rank(entries[id], text)]));
  const sorted = results.items.toSorted((a, b) => Number(ranks.get(a.id)) - Number(ranks.get(b.id)));
  const from = query.page?.from ?? 0;
  /** @param {number} start */
  const pageAt = (start) => (start >= 0 && start < total ? { id: 0, from: start, size: PAGE_SIZE } : undefined);
  const pagination = { total, prev: pageAt(from - PAGE_SIZE), next: pageAt(from + PAGE_SIZE) };
  return { ...response, data: { ...results, items: sorted.slice(from, from + PAGE_SIZE), pagination } };
}

// The engine's responses carry no ID, so it gets one message at a time.
let pending = Promise.resolve();

globalThis.onmessage = (/** @type {MessageEvent<Message>} */ { data: message }) => {
  if (message.type === SETUP) entries = /** @type {{items: Entry[]}} */ (message.data).items;
  pending = pending.then(() => (message.type === SETUP ? ask(message) : search(message))).then(respond);
};
