// Elements are made here and nowhere else. Text of users goes into text nodes and attributes only, never through a parser of HTML.
import {markUnsaved} from "./unsaved.js";

// h returns an element. Attributes that are null, undefined or false are left out; those that begin with "on" are handlers.
export function h(tag, attributes, ...children) {
	const element = document.createElement(tag);
	for (const [name, value] of Object.entries(attributes ?? {})) {
		if (name.startsWith("on")) element[name] = value;
		else if (value !== null && value !== undefined && value !== false) element.setAttribute(name, value === true ? "" : value);
	}
	element.append(...present(children));
	return element;
}

const present = (children) => children.flat(Infinity).filter((c) => c !== null && c !== undefined && c !== false);

const handlers = ["onclick", "onsubmit", "oninput", "onchange", "onkeydown"];

// patch makes the children of an element like the given ones. It keeps the elements that are there, and with them focus, selection and
// scroll position. Children that may move have a data-key.
export function patch(parent, ...children) {
	const focused = document.activeElement;
	patchChildren(parent, present(children));
	if (focused !== document.activeElement && focused?.isConnected) focused.focus({preventScroll: true});
}

function patchChildren(parent, fresh) {
	const keyed = new Map();
	for (const child of parent.children) if (child.dataset.key !== undefined) keyed.set(child.dataset.key, child);
	let next = parent.firstChild;
	for (let child of fresh) {
		if (typeof child === "string" || typeof child === "number") child = document.createTextNode(child);
		const key = child.dataset?.key;
		const old = key !== undefined ? keyed.get(key) : next?.dataset?.key === undefined ? next : null;
		if (!old || old.nodeName !== child.nodeName) {
			parent.insertBefore(child, next);
			continue;
		}
		if (old === next) next = next.nextSibling;
		else parent.insertBefore(old, next);
		patchNode(old, child);
	}
	while (next) {
		const gone = next;
		next = next.nextSibling;
		gone.remove();
	}
}

function patchNode(old, fresh) {
	if (old === fresh) return;
	if (old.nodeType === Node.TEXT_NODE) {
		if (old.data !== fresh.data) old.data = fresh.data;
		return;
	}
	for (const {name} of [...old.attributes]) if (!fresh.hasAttribute(name)) old.removeAttribute(name);
	for (const {name, value} of fresh.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
	for (const name of handlers) if (old[name] !== fresh[name]) old[name] = fresh[name];
	patchChildren(old, [...fresh.childNodes]);
}

// none is in the cells of a table that have no value.
export const none = "–";

// table returns a table whose rows become cards on a narrow screen. A column is [name, class]. A row
// is {key, cells, style, detail}, where detail is shown below the cells at full width. Roles are
// explicit, because browsers drop those of tables that are displayed as something else.
export function table(label, columns, rows) {
	const nothing = (content) => content === none || content === "";
	const cell = (content, i) => h("td", {role: "cell", class: [columns[i][1], nothing(content) && "nothing"].filter(Boolean).join(" ") || null, "data-label": columns[i][0]}, content);
	return h("table", {role: "table", "aria-label": label},
		h("thead", {role: "rowgroup"}, h("tr", {role: "row"}, columns.map(([name, style]) => h("th", {role: "columnheader", scope: "col", class: style}, name)))),
		h("tbody", {role: "rowgroup"}, rows.map(({key, cells, style, detail}) => [
			h("tr", {role: "row", "data-key": key, class: style}, cells.map(cell)),
			detail && h("tr", {role: "row", "data-key": key + "/detail", class: "detail"}, h("td", {role: "cell", colspan: columns.length}, detail))])));
}

// failure shows an error, if there is one.
export const failure = (error) => error && h("p", {class: "error", role: "alert"}, error.message);

// remark returns a paragraph of secondary text.
export const remark = (...content) => h("p", {class: "muted"}, content);

// announce says something to screen readers.
export function announce(text) {
	document.getElementById("status").textContent = text;
}

let acting = false; // a dialog may take a moment to open

// action returns a button that starts a change. It is hidden while the server cannot accept writes.
// If start fails, for example while it reads what its dialog shows, the error is displayed.
export function action(label, start, attributes = {}) {
	const onclick = async () => {
		if (acting) return;
		acting = true;
		try {
			await start();
		} catch (error) {
			await ask({title: label, body: failure(error), dismiss: "Close"});
		} finally {
			acting = false;
		}
	};
	return h("button", {...attributes, "data-writes": true, onclick}, label);
}

// Codes of a write whose condition no longer holds.
const conflicts = ["Mismatch", "BadVersion", "HoldLost"];

/**
 * Opens a dialog, and returns whether it was confirmed. If act fails, the dialog stays and shows why.
 * It cannot be dismissed while act runs, because a request cannot be recalled. Once the user has
 * typed in it, only its buttons close it, unless it is disposable, which means that it changes no data.
 * @param {{title: string, body: unknown, action?: string, act?: (fields: FormData) => unknown, danger?: boolean, dismiss?: string,
 *   disposable?: boolean}} options
 * @returns {Promise<boolean>}
 */
export function ask({title, body, action, act, danger, dismiss = "Cancel", disposable}) {
	const problem = h("p", {class: "error", role: "alert", hidden: true});
	const progress = h("span", {class: "muted", role: "status"});
	const cancel = h("button", {type: "button", onclick: () => dialog.close()}, dismiss);
	// The second half of a double click must not confirm what the first half has revealed.
	const confirm = h("button", {class: danger ? "danger" : "primary", onclick: (event) => event.detail < 2}, action);
	const form = h("form", {method: "dialog"}, h("h2", {id: "question"}, title), body, problem,
		h("div", {class: "actions"}, progress, cancel, action && confirm));
	const dialog = h("dialog", {"aria-labelledby": "question"}, form);
	let typed = false, done = false, uncertain = false;
	const setWaiting = (waiting) => {
		confirm.disabled = cancel.disabled = waiting;
		progress.textContent = waiting ? "Waiting for the server…" : "";
		dialog.setAttribute("closedby", waiting || typed ? "none" : "closerequest");
	};
	dialog.oncancel = () => dialog.getAttribute("closedby") !== "none"; // for browsers without closedby
	form.oninput = ({target}) => {
		if (disposable || target.type === "checkbox") return;
		typed = true;
		markUnsaved(dialog, true);
		setWaiting(confirm.disabled);
	};
	const describe = (error) => {
		if (uncertain && !error.uncertain) return `Your earlier attempt may have succeeded. Close this dialog and check. ${error.message}`;
		return conflicts.includes(error.code) ? "Nothing was saved, because someone else has made a change. Cancel, and review it." : error.message;
	};
	form.onsubmit = async (event) => {
		event.preventDefault();
		const focused = document.activeElement; // disabling a button blurs it
		problem.hidden = true;
		setWaiting(true);
		try {
			await act(new FormData(form));
			done = true;
			return dialog.close();
		} catch (error) {
			uncertain ||= error.uncertain && !disposable;
			if (uncertain) cancel.textContent = "Close";
			problem.textContent = describe(error);
			problem.hidden = false;
		}
		setWaiting(false);
		focused.focus();
	};
	document.body.append(dialog);
	dialog.showModal();
	return new Promise((resolve) => {
		dialog.onclose = () => {
			markUnsaved(dialog, false);
			dialog.remove();
			resolve(done);
		};
	});
}

// closeDialogs closes the dialogs that Escape would close.
export const closeDialogs = () => document.querySelectorAll("dialog:not([closedby=none])").forEach((dialog) => dialog.close());
