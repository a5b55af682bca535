import {call, get} from "./api.js";
import {h, patch} from "./dom.js";
import {holdsKeys} from "./etcd.js";
import {editable, forms, fromBase64, textOf} from "./formats.js";
import {bytes, parentOf, since} from "./text.js";

const nodeBytesMax = 1 << 20, etcdBytesMax = 3 << 19;

const indentedMax = 1 << 18; // bytes: editors of browsers are slow with many lines

const drafts = new Map(); // by path: what was typed and not saved, for those who look at another node meanwhile

addEventListener("beforeunload", (event) => { if (drafts.size) event.preventDefault(); });

// editor edits the data of a node in one form. Data are saved only if nobody has changed the node since it was read. If somebody has, both
// versions are shown, and saving replaces the one that was shown. end is called after the node was saved, or the changes were discarded.
export function editor({node, form, end}) {
	if (form === "json" && node.data.length > indentedMax) form = "text";
	if (form !== "hex" && !editable(textOf(node.data))) form = "hex";
	const draft = drafts.get(node.path) ?? {form, stat: node.stat, data: node.data, text: forms[form].read(node.data)};
	const {read, write} = forms[draft.form];
	const text = h("textarea", {spellcheck: "false", "aria-label": "Your data as " + forms[draft.form].name, dir: draft.form === "text" ? "auto" : "ltr"});
	text.value = draft.text;
	const yours = h("h3", {hidden: true}, "Yours");
	const message = h("div", {role: "alert"}), theirs = h("div", {class: "theirs", hidden: true}), save = h("button", {class: "primary", onclick: submit}, "Save");
	const columns = h("div", {class: "versions"}, h("div", null, yours, text), theirs);
	text.oninput = () => drafts.set(node.path, {...draft, text: text.value});
	text.onkeydown = (event) => {
		if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) submit();
		if (event.key === "Escape" && text.value === read(draft.data)) finish(false);
	};

	function finish(saved) {
		drafts.delete(node.path);
		end(saved);
	}

	function complain(problem) {
		patch(message, h("p", {class: "error"}, problem));
		text.focus();
	}

	async function submit() {
		patch(message);
		let data;
		try {
			data = write(text.value, draft.data);
		} catch (error) {
			return complain((draft.form === "json" ? "This is not valid JSON: " : "") + error.message);
		}
		const lengthMax = holdsKeys(parentOf(node.path)) ? etcdBytesMax : nodeBytesMax;
		if (data.length > lengthMax) return complain(`The data is ${bytes(data.length)}; the limit is ${bytes(lengthMax)}.`);
		save.disabled = true;
		try {
			await call("PUT", "nodes", {path: node.path, headers: {"If-Match": `"${draft.stat.mzxid}"`}, body: data});
			return finish(true);
		} catch (error) {
			if (error.code === "Mismatch") await showTheirs();
			else complain(error.code === "NoNode" ? "This node was deleted. Copy your text if you need it." : error.message);
		} finally {
			save.disabled = false;
		}
	}

	// showTheirs shows what somebody else has saved, with the lines that differ marked.
	async function showTheirs() {
		let found;
		try {
			found = await get("nodes", {path: node.path, query: {as: "base64"}});
		} catch (error) {
			return complain(error.message);
		}
		const {stat} = found, data = fromBase64(found.base64), other = forms[draft.form].fits(data) ? read(data) : forms.hex.read(data);
		patch(message, h("div", {class: "critical note"}, h("strong", null, "Not saved: this node was changed while you edited it."),
			h("p", null, `You edited version ${draft.stat.version}. The latest is version ${stat.version}, saved `, since(stat.mtime_ms, " ago"), ". Review the differences before overwriting it.")));
		patch(theirs, h("h3", null, `Theirs, version ${stat.version}`), h("pre", {tabindex: "0", "aria-label": "Their data"}, marked(other.split("\n"), text.value.split("\n"))));
		theirs.hidden = yours.hidden = false;
		columns.classList.add("two");
		draft.stat = stat;
		save.textContent = `Save over version ${stat.version}`;
		text.focus();
	}

	return {
		focus: () => text.focus(),
		element: h("section", {"aria-label": "Editor", class: "editor"}, message, columns,
			h("div", {class: "actions"}, save, h("button", {onclick: () => finish(false)}, "Discard"), h("span", {class: "muted"}, forms[draft.form].name + " · Ctrl+Enter saves"))),
	};
}

// marked returns lines, with those marked that are not in the others.
function marked(lines, others) {
	const known = new Set(others);
	return lines.map((line) => [known.has(line) ? line : h("mark", null, line || " "), "\n"]);
}
