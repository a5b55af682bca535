// @ts-check
// Runs the search dialog in main.html. The index loads when the dialog first opens.

const dialog = /** @type {HTMLDialogElement} */ (document.getElementById("search"));
const [input, part] = /** @type {NodeListOf<HTMLInputElement>} */ (dialog.querySelectorAll("input, select"));
const [status, list] = dialog.querySelectorAll("output, nav");

/** @type {Promise<ReturnType<typeof import("./engine.js").engine>> | undefined} */
let loading;

async function load() {
  status.textContent = "Loading…";
  const [{ engine }, response] = await Promise.all([import("./engine.js"), fetch(new URL("index.json", import.meta.url))]);
  /** @type {import("./engine.js").Entry[]} */
  const entries = await response.json();
  part.append(...[...new Set(entries.map((entry) => entry.part))].map((name) => new Option(name)));
  return engine(entries);
}

/** @param {import("./engine.js").Entry} entry */
function link({ url, title, place, text }) {
  const a = Object.assign(document.createElement("a"), { href: new URL(`../${url}`, import.meta.url).href });
  for (const [tag, textContent] of Object.entries({ strong: title, small: place, p: text })) {
    a.append(Object.assign(document.createElement(tag), { textContent }));
  }
  return a;
}

async function update() {
  try {
    const search = await (loading ??= load());
    list.replaceChildren(...search(input.value, part.value).map(link));
    list.scrollTop = 0;
    status.textContent = input.value && !list.firstChild ? "No results" : "";
  } catch {
    loading = undefined;
    status.textContent = "The search index failed to load; reload the page.";
  }
}

function open() {
  dialog.showModal();
  input.select();
  void update();
}

const button = /** @type {HTMLButtonElement} */ (document.getElementById("open-search"));
document.querySelector(".md-header__source")?.replaceWith(button);
button.onclick = open;
dialog.oninput = update;
dialog.onclick = ({ target }) => {
  if (target === dialog || /** @type {Element} */ (target).closest("a, button")) dialog.close();
};
dialog.onkeydown = (event) => {
  event.stopPropagation(); // the theme turns the page on "n" and "p"
  const stops = [input, ...list.querySelectorAll("a")];
  const at = stops.findIndex((stop) => stop === event.target);
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (at >= 0 && step) stops[at + step]?.focus();
  else if (at === 0 && event.key === "Enter") stops[1]?.click();
  else return;
  event.preventDefault();
};
addEventListener("keydown", (event) => {
  if (event.key === "/" || (event.key === "k" && (event.ctrlKey || event.metaKey))) {
    event.preventDefault();
    open();
  }
});
