// Data of nodes as people read and write them.

// textOf returns data as text, or null if they are not UTF-8.
export function textOf(data) {
	try {
		return new TextDecoder("utf-8", {fatal: true, ignoreBOM: true}).decode(data);
	} catch {
		return null;
	}
}

export const fromBase64 = (text) => Uint8Array.from(atob(text), (c) => c.charCodeAt(0));

const tokens = /"[^"\\]*(?:\\[^][^"\\]*)*"|[{}[\],:]|[^\s{}[\],:"]+/g;

// indentJSON writes JSON with a line for each element, or with an empty indent on one line. Numbers, names and their order stay as they are
// written, which JSON.parse would not guarantee. The text must be valid.
export function indentJSON(text, indent = "  ") {
	const out = [];
	let depth = 0, before = "";
	const line = () => { if (indent) out.push("\n", indent.repeat(depth)); };
	for (const [token] of text.matchAll(tokens)) {
		const opened = before === "{" || before === "[";
		if (token === "}" || token === "]") {
			depth--;
			if (!opened) line();
		} else if (opened) line();
		out.push(token);
		if (token === "{" || token === "[") depth++;
		else if (token === ",") line();
		else if (token === ":" && indent) out.push(" ");
		before = token;
	}
	return out.join("");
}

// isJSON reports whether a text is an object or an array in JSON.
export function isJSON(text) {
	if (!/^\s*[{[]/.test(text ?? "")) return false;
	try {
		JSON.parse(text);
		return true;
	} catch {
		return false;
	}
}

const isOneLineJSON = (text) => isJSON(text) && !text.trim().includes("\n");

const hex = Array.from({length: 256}, (_, i) => i.toString(16).padStart(2, "0"));

// dumpLines writes bytes as 16 numbers a line, with their place before and the letters after them.
export function dumpLines(data) {
	const lines = [];
	for (let at = 0; at < data.length; at += 16) {
		const row = data.subarray(at, at + 16);
		const letters = Array.from(row, (b) => (b >= 32 && b < 127 ? String.fromCharCode(b) : "·")).join("");
		lines.push(at.toString(16).padStart(6, "0") + "  " + hexOf(row).padEnd(47) + "  " + letters);
	}
	return lines;
}

export const hexOf = (data) => Array.from(data, (b) => hex[b]).join(" ");

// fromHex reads bytes that are written as hexadecimal numbers.
export function fromHex(text) {
	const digits = text.replace(/\s/g, "");
	const wrong = digits.match(/[^0-9a-f]/i);
	if (wrong) throw new Error(`“${wrong[0]}” is not a hexadecimal digit.`);
	if (digits.length % 2) throw new Error("Odd number of hexadecimal digits; each byte needs two.");
	return Uint8Array.from(digits.match(/../g) ?? [], (pair) => parseInt(pair, 16));
}

// forms are the ways to look at data and to edit them. read returns the text for an editor, write the data of that text.
export const forms = {
	text: {
		name: "Text",
		fits: (data) => textOf(data) !== null,
		read: textOf,
		write: (text, old) => new TextEncoder().encode(endLines(text, old)),
	},
	json: {
		name: "JSON",
		fits: (data) => isJSON(textOf(data)),
		read: (data) => (isOneLineJSON(textOf(data)) ? indentJSON(textOf(data)) : textOf(data)), // else it keeps its own layout
		write: (text, old) => {
			JSON.parse(text); // throws what is wrong, and where
			const before = textOf(old);
			return new TextEncoder().encode(isOneLineJSON(before) ? indentJSON(text, "") + before.slice(before.trimEnd().length) : endLines(text, old));
		},
	},
	hex: {
		name: "Hex",
		fits: () => true,
		read: (data) => {
			const lines = [];
			for (let at = 0; at < data.length; at += 16) lines.push(hexOf(data.subarray(at, at + 16)));
			return lines.join("\n");
		},
		write: fromHex,
	},
};

// endLines gives lines the ends that they had: an editor in a browser knows only \n.
function endLines(text, old) {
	return textOf(old)?.includes("\r\n") ? text.replaceAll("\n", "\r\n") : text;
}

// editable reports whether an editor in a browser keeps a text as it is: it must have one kind of line ends.
export const editable = (text) => !/\r(?!\n)/.test(text) && !(text.includes("\r\n") && /(^|[^\r])\n/.test(text));

// bestForm returns the form in which data are shown first.
export function bestForm(data) {
	if (forms.json.fits(data)) return "json";
	const text = textOf(data);
	return text !== null && !/[\u0000-\u0008\u000e-\u001f]/.test(text) ? "text" : "hex";
}
