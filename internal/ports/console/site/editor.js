import {diff} from "./diff.js";
import {announce, h, patch, remark} from "./dom.js";
import {findDraft, keepDraft} from "./drafts.js";
import {editable, forms, hexOf, indentJSON, isJSON, textOf} from "./formats.js";
import {bytes, plainLines, since} from "./text.js";

const indentedMax = 1 << 18; // bytes: editors of browsers are slow with many lines
const checkDelayMS = 300; // after the last keystroke

// editor edits the value of a node or a configuration in one form, starting from the revision base,
// or from a draft of it. store(data, base, comment) must fail if base is no longer the latest
// revision. The editor then shows the result of latest() too, and offers to replace that one.
// With reviewed, it previews the changes and asks for a comment. end is called after a save or discard.
// If given, check(data, signal) returns why the text would be rejected, which is shown while typing.
export function editor({noun, path, base, form, bytesMax = Infinity, reviewed = false, latest, store, check, end}) {
	if (form === "json" && base.data.length > indentedMax) form = "text";
	if (form !== "hex" && !editable(textOf(base.data))) form = "hex";
	const resumed = findDraft(noun, path, base.czxid);
	const draft = resumed ?? {noun, path, form, base, text: forms[form].read(base.data), comment: "", unconfirmed: []};
	base = draft.base;
	const original = base.data;
	const shown = (data) => [forms[draft.form], forms.text, forms.hex].find((f) => f.fits(data)).read(data).replaceAll("\r\n", "\n");
	const conflicted = () => base !== draft.base;
	const text = h("textarea", {spellcheck: "false", "aria-label": "Your data as " + forms[draft.form].name, dir: draft.form === "text" ? "auto" : "ltr"});
	text.value = draft.text;
	const initial = shown(original), untouched = () => text.value === initial && !draft.unconfirmed.length;
	const yours = h("h3", {hidden: true}, "Yours");
	const message = h("div", {role: "alert"}, resumed && remark("This is your unsaved draft.")), theirs = h("div", {class: "theirs", hidden: true});
	// After a conflict, neither a double click nor a repeated Ctrl+Enter may replace the other version.
	const save = h("button", {class: "primary", onclick: (event) => event.detail > 1 && conflicted() || submit()}, "Save");
	const discard = h("button", {onclick: finish}, "Discard");
	const hint = h("span", null, " · Ctrl+Enter saves");
	const columns = h("div", {class: "versions"}, h("div", null, yours, text), theirs);
	const preview = h("div"), comment = h("input", {name: "comment", autocomplete: "off", value: draft.comment});
	const showChanges = () => (reviewed || conflicted()) && patch(preview, h("h2", null, conflicted() ? `Changes to version ${base.version}, if you save` : "Changes"),
		diff(shown(base.data), reviewed && isJSON(text.value) ? indentJSON(text.value) : text.value));
	const verdict = h("div", {role: "status", class: "verdict"});
	let checking;
	async function showVerdict() {
		checking?.abort();
		const {signal} = checking = new AbortController();
		await new Promise((resolve) => setTimeout(resolve, checkDelayMS));
		if (signal.aborted || !text.isConnected) return;
		// Save reports a syntax error or a failed request.
		const problem = await Promise.try(() => check(forms[draft.form].write(text.value, original), signal)).catch(() => {});
		if (signal.aborted) return;
		patch(verdict, problem && h("p", {class: "error"}, problem));
		text.setAttribute("aria-invalid", Boolean(problem));
	}
	if (check) {
		text.addEventListener("input", showVerdict);
		showVerdict();
	}
	text.oninput = comment.oninput = () => {
		Object.assign(draft, {text: text.value, comment: comment.value});
		keepDraft(draft, !untouched() || Boolean(comment.value));
		showChanges();
	};
	showChanges();
	text.onkeydown = comment.onkeydown = (event) => {
		if (event.key === "Enter" && (event.ctrlKey || event.metaKey) && !conflicted()) submit();
		if (event.key === "Escape" && untouched() && !comment.value && !discard.disabled) finish();
	};

	function finish() {
		keepDraft(draft, false);
		end();
	}

	function complain(problem) {
		patch(message, h("p", {class: "error"}, problem));
		text.focus();
	}

	async function submit() {
		if (save.disabled) return;
		if (untouched() && base.zxid && !conflicted() && !comment.value) {
			announce("There were no changes to save");
			return finish();
		}
		patch(message);
		let data;
		try {
			data = untouched() && !reviewed ? original : forms[draft.form].write(text.value, original);
		} catch (error) {
			return complain((draft.form === "json" ? "This is not valid JSON: " : "") + error.message);
		}
		if (data.length > bytesMax) return complain(`The data is ${bytes(data.length)}; the limit is ${bytes(bytesMax)}.`);
		setWaiting(true);
		try {
			const conflict = await write(data);
			if (conflict) return showTheirs(conflict);
			announce("Saved");
			finish();
		} catch (error) {
			if (error.uncertain) draft.unconfirmed.push(comparable(data));
			complain(describe(error));
		} finally {
			setWaiting(false);
		}
	}

	// A request cannot be recalled, and text typed meanwhile would be lost.
	function setWaiting(waiting) {
		save.disabled = discard.disabled = text.readOnly = comment.readOnly = waiting;
	}

	const comparable = (data) => (reviewed ? indentJSON(textOf(data)) : hexOf(data)); // the server reformats a configuration

	// write stores data, or returns the revision that conflicts with it. An earlier save whose response
	// was lost is not a conflict.
	async function write(data) {
		try {
			await store(data, base, comment.value);
			return undefined;
		} catch (error) {
			if (!["Mismatch", "NodeExists"].includes(error.code)) throw error;
		}
		const found = await latest(), value = comparable(found.data);
		if (found.zxid === base.zxid || !draft.unconfirmed.includes(value)) return found;
		base = draft.base = found;
		return value === comparable(data) ? undefined : write(data);
	}

	// showTheirs shows what somebody else has saved, and how it differs from what was edited.
	function showTheirs(found) {
		const {data, czxid, version, timeMS} = found;
		patch(message, h("div", {class: "critical note"}, h("strong", null, `Not saved: this ${noun} was changed while you edited it.`),
			h("p", null, draft.base.czxid && czxid !== draft.base.czxid ? (czxid ? "It was deleted and created again. " : "It was deleted. ") : "",
				draft.base.zxid && `You edited version ${draft.base.version}. `, found.zxid && [`The latest is version ${version}, saved `, since(timeMS, " ago"), ". "], "Their changes:"),
			diff(initial, shown(data))));
		patch(theirs, h("h3", null, `Theirs, version ${version}`), h("pre", {tabindex: "0", "aria-label": "Their data"}, plainLines(shown(data))));
		theirs.hidden = yours.hidden = false;
		hint.hidden = true;
		columns.classList.add("two");
		base = found;
		showChanges();
		save.textContent = found.zxid ? `Save over version ${version}` : "Save";
		text.focus();
	}

	function describe(error) {
		if (error.code === "Invalid" && verdict.hasChildNodes()) return "Not saved: the value does not match the schema.";
		return error.code === "NoNode" ? `This ${noun} was deleted. Copy your text if you need it.` : error.message;
	}

	return {
		focus: () => text.focus(),
		element: h("section", {"aria-label": "Editor", class: "editor"}, message, columns, verdict, preview, reviewed && h("label", null, "Comment", comment),
			h("div", {class: "actions"}, save, discard, h("span", {class: "muted"}, forms[draft.form].name, hint))),
	};
}
