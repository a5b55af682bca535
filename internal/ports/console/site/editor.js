import {diff} from "./diff.js";
import {announce, h, patch} from "./dom.js";
import {editable, forms, indentJSON, isJSON, textOf} from "./formats.js";
import {bytes, since} from "./text.js";

const indentedMax = 1 << 18; // bytes: editors of browsers are slow with many lines

const drafts = new Map(); // by path: what was typed and not saved, for those who look at another node meanwhile

addEventListener("beforeunload", (event) => { if (drafts.size) event.preventDefault(); });

// editor edits the value of a node or a configuration in one form, starting from the revision base:
// {data, zxid, version, timeMS}. store(data, base, comment) must fail if base is no longer the latest
// revision. The editor then shows the result of latest() too, and the next save replaces that one.
// With reviewed, it previews the changes and asks for a comment. end is called after a save or discard.
export function editor({noun, path, base, form, bytesMax = Infinity, reviewed = false, latest, store, end}) {
	if (form === "json" && base.data.length > indentedMax) form = "text";
	if (form !== "hex" && !editable(textOf(base.data))) form = "hex";
	const key = noun + path;
	const draft = drafts.get(key) ?? {form, base, text: forms[form].read(base.data), comment: ""};
	base = draft.base;
	const original = base.data;
	const {read, write} = forms[draft.form];
	const text = h("textarea", {spellcheck: "false", "aria-label": "Your data as " + forms[draft.form].name, dir: draft.form === "text" ? "auto" : "ltr"});
	text.value = draft.text;
	const yours = h("h3", {hidden: true}, "Yours");
	const message = h("div", {role: "alert"}), theirs = h("div", {class: "theirs", hidden: true}), save = h("button", {class: "primary", onclick: submit}, "Save");
	const columns = h("div", {class: "versions"}, h("div", null, yours, text), theirs);
	const preview = h("div"), comment = h("input", {name: "comment", autocomplete: "off", value: draft.comment});
	const showChanges = () => reviewed && patch(preview, diff(read(base.data), draft.form === "json" && isJSON(text.value) ? indentJSON(text.value) : text.value));
	text.oninput = comment.oninput = () => {
		drafts.set(key, {...draft, text: text.value, comment: comment.value});
		showChanges();
	};
	showChanges();
	text.onkeydown = comment.onkeydown = (event) => {
		if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) submit();
		if (event.key === "Escape" && text.value === read(original)) finish();
	};

	function finish() {
		drafts.delete(key);
		end();
	}

	function complain(problem) {
		patch(message, h("p", {class: "error"}, problem));
		text.focus();
	}

	async function submit() {
		if (save.disabled) return;
		patch(message);
		let data;
		try {
			data = write(text.value, original);
		} catch (error) {
			return complain((draft.form === "json" ? "This is not valid JSON: " : "") + error.message);
		}
		if (data.length > bytesMax) return complain(`The data is ${bytes(data.length)}; the limit is ${bytes(bytesMax)}.`);
		save.disabled = true;
		try {
			await store(data, base, comment.value);
			announce("Saved");
			return finish();
		} catch (error) {
			if (["Mismatch", "NodeExists"].includes(error.code)) await showTheirs();
			else complain(error.code === "NoNode" ? `This ${noun} was deleted. Copy your text if you need it.` : error.message);
		} finally {
			save.disabled = false;
		}
	}

	// showTheirs shows what somebody else has saved, with the lines that differ marked.
	async function showTheirs() {
		let found;
		try {
			found = await latest();
		} catch (error) {
			return complain(error.message);
		}
		const {data, version, timeMS} = found, other = [forms[draft.form], forms.text, forms.hex].find((f) => f.fits(data)).read(data);
		patch(message, h("div", {class: "critical note"}, h("strong", null, `Not saved: this ${noun} was changed while you edited it.`),
			h("p", null, `You edited version ${base.version}. The latest is version ${version}, saved `, since(timeMS, " ago"), ". Review the differences before overwriting it.")));
		patch(theirs, h("h3", null, `Theirs, version ${version}`), h("pre", {tabindex: "0", "aria-label": "Their data"}, marked(other.split("\n"), text.value.split("\n"))));
		theirs.hidden = yours.hidden = false;
		columns.classList.add("two");
		base = found;
		showChanges();
		save.textContent = `Save over version ${version}`;
		text.focus();
	}

	return {
		focus: () => text.focus(),
		element: h("section", {"aria-label": "Editor", class: "editor"}, message, columns,
			reviewed && [h("h2", null, "Changes"), preview, h("label", null, "Comment", comment)],
			h("div", {class: "actions"}, save, h("button", {onclick: finish}, "Discard"), h("span", {class: "muted"}, forms[draft.form].name + " · Ctrl+Enter saves"))),
	};
}

// marked returns lines, with those marked that are not in the others.
function marked(lines, others) {
	const known = new Set(others);
	return lines.map((line) => [known.has(line) ? line : h("mark", null, line || " "), "\n"]);
}
