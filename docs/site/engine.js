// @ts-check
// MiniSearch's settings for the entries that search.py writes. This module also runs in Node.js.
//
// Pagefind ignores case, so it could not tell the variable COXSWAIN_ZXID from the metric coxswain_zxid.

/**
 * @typedef {object} Entry
 * @property {string} url
 * @property {string} title
 * @property {string[]} names  the names that the entry defines; none for a section of a page
 * @property {string[]} short  those names with fewer qualifiers
 * @property {string} place  the page, and a flag's command
 * @property {string} part  the manual, or one of the API references
 * @property {string} text
 * @property {number} weight
 */

const [{ default: MiniSearch }, { stemmer }] = await Promise.all(
  ["./minisearch.js", "./stemmer.js"].map((library) => import(library)),
);

const SUMMARY_LENGTH = 200;
const NAMES = ["names", "short", "folded"]; // these fields hold one whole name per line
const PROSE = ["title", "place", "text"];

/** Splits text into version numbers and words, also within snake_case and CamelCase. */
const words = (/** @type {string} */ text) => text.match(/\d+(\.\d+)+|[A-Z]+\d*(?![a-z])|[A-Z]?[a-z\d]+/g) ?? [];

/** Makes "no node" equal NoNode, and "client.consume()" equal Client.consume. */
const fold = (/** @type {string} */ name) => name.toLowerCase().replace(/[\W_]/g, "");

/**
 * Returns the start of a definition, or of a section whose title matches. Otherwise it returns the
 * text around the first match.
 * @param {Entry} entry
 * @param {Record<string, string[]>} match  the fields in which each term was found
 */
function summary({ text, names }, match) {
  const fromStart = names.length || Object.values(match).flat().includes("title");
  const found = fromStart ? 0 : text.toLowerCase().indexOf(Object.keys(match)[0]);
  const start = text.lastIndexOf(" ", found - SUMMARY_LENGTH / 4) + 1;
  const end = text.indexOf(" ", start + SUMMARY_LENGTH);
  return (start ? "…" : "") + (end < 0 ? text.slice(start) : `${text.slice(start, end)}…`);
}

/**
 * Indexes the entries, and returns a function that searches one part of the site, or all of it.
 * @param {Entry[]} entries
 * @returns {(query: string, part?: string, limit?: number) => Entry[]}
 */
export function engine(entries) {
  const index = new MiniSearch({
    fields: [...NAMES, ...PROSE],
    tokenize: (/** @type {string} */ text, /** @type {string} */ field) =>
      NAMES.includes(field) ? text.split("\n") : words(text).map(stemmer),
    processTerm: (/** @type {string} */ term) => term,
  });
  for (const e of entries) {
    const folded = new Set([e.title, ...e.names, ...e.short].map(fold));
    index.add({ ...e, names: e.names.join("\n"), short: e.short.join("\n"), folded: [...folded].join("\n") });
  }
  const whole = { tokenize: (/** @type {string} */ name) => [name], bm25: { k: 1.2, b: 0, d: 0.5 } };
  /** @type {(query: string, part: string | undefined, combineWith: string) => {id: number, match: Record<string, string[]>}[]} */
  const search = (query, part, combineWith) => {
    const queries = [
      { ...whole, queries: [query.trim().replace(/^\$/, "")], fields: ["names", "short"] },
      { ...whole, queries: [fold(query)], fields: ["folded"] },
      { queries: [query], fields: PROSE, combineWith, prefix: true },
    ];
    return index.search({ queries }, {
      boost: { names: 2000, short: 200, folded: 10, title: 3, place: 2 },
      boostDocument: (/** @type {number} */ id) => (!part || entries[id].part === part ? entries[id].weight : 0),
    });
  };
  return (query, part, limit = 50) => {
    const withAllWords = search(query, part, "AND");
    const results = withAllWords.length > 0 ? withAllWords : search(query, part, "OR");
    return results.slice(0, limit).map(({ id, match }) => ({ ...entries[id], text: summary(entries[id], match) }));
  };
}
