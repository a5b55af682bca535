import {get, ignoring, readRoots} from "./api.js";
import {announce, h, patch} from "./dom.js";
import {displayName} from "./etcd.js";
import {follow} from "./live.js";
import {address, count, join, nameOf, parentOf, user} from "./text.js";

const rowPX = 26, // as in console.css
	overscan = 10, // rows
	pageSize = 10000; // names

// Branch is a node whose children are shown.
class Branch {
	names = []; // of all children, as far as they are read
	shown = this.names; // those that pass the filter
	branches = new Map(); // by name, the children that are open
	stats = new Map(); // by name, of the children that were visible
	error;
	version; // of the list in names, unless it could not be read

	constructor(path) {
		this.path = path;
	}
}

// Tree shows nodes and their children. Any number of children is quick: names are read in pages, and only visible rows are in the document
// and have a stat. It is a tree as WAI-ARIA has it, with the focus on the whole and one active row.
export class Tree {
	root = new Branch("/");
	active = "/";
	selected;
	filter = "";
	#segments = []; // runs of rows with one parent: {branch, from, length, level, start}
	#rows = 0;
	#drawn = []; // the rows in the document
	#typed = "";
	#typedAt = 0;

	constructor(signal) {
		this.signal = signal;
		this.list = h("div", {role: "presentation", class: "rows"});
		this.space = h("div", {role: "presentation", class: "space"}, this.list);
		this.element = h("div", {role: "tree", tabindex: "0", "aria-label": "Nodes", class: "tree", onkeydown: (event) => this.#key(event)}, this.space);
		this.element.addEventListener("scroll", () => this.#draw(), {passive: true});
		new ResizeObserver(() => this.#draw()).observe(this.element);
		follow(signal, () => this.#refresh(), () => this.#draw());
	}

	// branch returns the open branch of a path, if it is open.
	branch(path) {
		let at = this.root;
		for (const name of path.split("/").slice(1)) if (name && at) at = at.branches.get(name);
		return at;
	}

	// select marks a node, and opens it and those above it.
	async select(path) {
		this.selected = this.active = path;
		const names = path.split("/").slice(1).filter(Boolean);
		let at = this.root;
		const readings = [at.reading]; // every list above the node moves its row
		for (const name of names) {
			if (!at.branches.has(name)) this.#open(at, name);
			at = at.branches.get(name);
			readings.push(at.reading);
		}
		this.#layout();
		await Promise.allSettled(readings);
		if (this.selected === path) this.#reveal(path);
	}

	setFilter(text) {
		this.filter = text.toLowerCase();
		this.#layout();
		this.element.scrollTop = 0;
		const matches = this.#rows - 1;
		if (text) announce(count(matches, "name"));
	}

	// refresh brings the open branches and the visible rows up to date.
	async #refresh() {
		const branches = [this.root];
		for (const branch of branches) {
			await this.#read(branch);
			branches.push(...branch.branches.values());
		}
		await this.#readStats(this.#drawn.filter((row) => row.branch));
	}

	#open(parent, name) {
		const branch = new Branch(join(parent.path, name));
		parent.branches.set(name, branch);
		this.#read(branch).catch(() => {}); // refresh retries
	}

	toggle(path) {
		if (path === "/") return;
		const parent = this.branch(parentOf(path)), name = nameOf(path);
		if (!parent.branches.delete(name)) this.#open(parent, name);
		this.#layout();
	}

	// read updates the names of a branch's children. It fails if the server does not respond.
	#read(branch) {
		return branch.reading ??= this.#readNames(branch).finally(() => { branch.reading = undefined; });
	}

	async #readNames(branch) {
		const read = (query) => get("children", {path: branch.path, query: {names: true, ...query}, signal: this.signal});
		const versionOf = ({stat}) => `${stat.pzxid} ${stat.num_children}`;
		const first = !branch.names.length;
		let names = [], version, missing = false;
		try {
			if (branch.version && branch.version === versionOf(await read({limit: 1}))) return;
			for (let after = ""; ;) {
				const page = await read({limit: pageSize, after});
				names = names.concat(page.names);
				version ??= versionOf(page);
				after = page.next;
				if (!after) break;
				if (first) { // the beginning is there to be looked at
					branch.names = names;
					this.#layout();
				}
			}
			branch.error = undefined;
		} catch (error) {
			if (this.signal.aborted || error.status === 0) throw error;
			const granted = error.code === "NoAuth" ? await this.#granted(branch.path) : [];
			branch.error = error.code !== "NoAuth" ? error.message : granted.length ? "your grants only" : "not readable";
			names = [...new Set([...granted, ...branch.branches.keys()])].sort(); // a link can lead below a node that the user may not list
			version = undefined;
			missing = error.code === "NoNode" || error.code === "NoAuth"; // other errors are temporary
		}
		Object.assign(branch, {names, version});
		const parent = this.branch(parentOf(branch.path));
		if (!names.length && (!branch.error || missing && !parent?.version)) parent?.branches.delete(nameOf(branch.path)); // nothing to open
		for (const name of branch.branches.keys()) if (!names.includes(name)) branch.branches.delete(name);
		this.#layout();
	}

	// granted returns the children of an unreadable node that lead to the user's grants.
	async #granted(path) {
		const prefix = join(path, "");
		return (await readRoots(this.signal)).filter((root) => root.startsWith(prefix) && root !== path).map((root) => root.slice(prefix.length).split("/")[0]);
	}

	// layout computes which rows there are: a few runs, however many nodes.
	#layout() {
		this.#segments = [];
		let rows = 1; // the root
		const add = (branch, level) => {
			branch.shown = this.filter ? branch.names.filter((name) => displayName(branch.path, name).toLowerCase().includes(this.filter) || branch.branches.has(name)) : branch.names;
			const open = [...branch.branches].map(([name, below]) => [branch.shown.indexOf(name), below]).filter(([i]) => i >= 0).sort(([a], [b]) => a - b);
			let from = 0;
			const run = (to) => {
				if (to > from) this.#segments.push({branch, from, length: to - from, level, start: rows});
				rows += to - from;
				from = to;
			};
			for (const [i, below] of open) {
				run(i + 1);
				add(below, level + 1);
			}
			run(branch.shown.length);
		};
		add(this.root, 2);
		this.#rows = rows;
		this.space.style.height = rows * rowPX + "px";
		this.#draw();
	}

	// row returns the i-th row.
	#row(i) {
		if (i === 0) return {path: "/", name: "/", level: 1, position: 1, size: 1, stat: {num_children: this.root.names.length}, open: true};
		let low = 0, high = this.#segments.length - 1;
		while (low < high) {
			const middle = (low + high + 1) >> 1;
			if (this.#segments[middle].start <= i) low = middle;
			else high = middle - 1;
		}
		const {branch, from, start, level} = this.#segments[low], at = from + i - start, name = branch.shown[at];
		return {branch, at, name, level, path: join(branch.path, name), position: at + 1, size: branch.shown.length, stat: branch.stats.get(name), open: branch.branches.has(name)};
	}

	// indexOf returns the row of a path, or -1.
	#indexOf(path) {
		if (path === "/") return 0;
		const branch = this.branch(parentOf(path)), at = branch ? branch.shown.indexOf(nameOf(path)) : -1;
		const segment = this.#segments.find((s) => s.branch === branch && at >= s.from && at < s.from + s.length);
		return segment ? segment.start + at - segment.from : -1;
	}

	#visible() {
		const top = Math.floor(this.element.scrollTop / rowPX), height = Math.min(this.element.clientHeight, innerHeight);
		return [top, Math.min(this.#rows, top + Math.ceil(height / rowPX) + 1)];
	}

	#draw() {
		const [top, bottom] = this.#visible(), from = Math.max(0, top - overscan), to = Math.min(this.#rows, bottom + overscan);
		const rows = [];
		for (let i = from; i < to; i++) rows.push(this.#row(i));
		this.list.style.transform = `translateY(${from * rowPX}px)`;
		patch(this.list, rows.map((row) => this.#element(row)));
		rows.forEach((row, i) => { this.list.children[i].style.paddingInlineStart = (row.level - 1) * 14 + 4 + "px"; });
		const active = this.list.querySelector(".active");
		if (active) this.element.setAttribute("aria-activedescendant", active.id);
		else this.element.removeAttribute("aria-activedescendant");
		this.#drawn = rows;
		clearTimeout(this.drawn);
		this.drawn = setTimeout(() => this.#readStats(rows.filter((row) => row.branch && row.stat === undefined)).catch(() => {}), 40); // refresh retries
	}

	#element({path, name, level, position, size, stat, open, branch}) {
		const children = open || stat === null || stat?.num_children > 0, failed = open && this.branch(path)?.error;
		return h("a", {
			role: "treeitem", id: "node:" + path, href: address("nodes", path), tabindex: "-1", "data-key": path, draggable: "false",
			class: path === this.active ? "active" : null, "aria-selected": path === this.selected ? "true" : "false",
			"aria-level": level, "aria-setsize": size, "aria-posinset": position, "aria-expanded": children ? String(open) : null,
			onclick: () => { this.active = path; },
		}, h("span", {class: "twisty", "aria-hidden": "true", onclick: children && branch && ((event) => { event.preventDefault(); event.stopPropagation(); this.toggle(path); })}, children ? (open ? "▾" : "▸") : ""),
			h("span", {class: "name"}, user(displayName(parentOf(path), name))),
			failed ? h("span", {class: "bad"}, failed) : h("span", {class: "extra"}, [stat?.kind !== "persistent" && stat?.kind, stat?.num_children > 0 && count(stat.num_children)].filter(Boolean).join(" · ")));
	}

	// readStats reads the stats of visible rows: neighbours at once, rows that a filter has taken out of a long list one by one.
	async #readStats(rows) {
		const wanted = Map.groupBy(rows, (row) => row.branch);
		await Promise.all([...wanted].flatMap(([branch, missing]) => {
			if (this.filter || branch.error) return missing.map(async ({name, path}) => {
				const page = await get("children", {path, query: {names: true, limit: 1}, signal: this.signal}).catch(ignoring("NoAuth", "NoNode"));
				branch.stats.set(name, page?.stat ?? null);
			});
			const first = missing[0].at, query = {limit: missing.at(-1).at - first + 1};
			if (first > 0) query.after = branch.names[first - 1];
			return get("children", {path: branch.path, query, signal: this.signal}).then(({children}) => children.forEach(({name, stat}) => branch.stats.set(name, stat)));
		})).catch(ignoring("NoAuth", "NoNode")); // the next refresh removes those rows
		if (rows.length && !this.signal.aborted && rows.some((row) => row.branch.stats.has(row.name))) this.#draw();
	}

	// reveal scrolls to a row, if it is not visible.
	#reveal(path) {
		const i = this.#indexOf(path), top = this.element.scrollTop, height = this.element.clientHeight;
		const above = top - i * rowPX, below = (i + 1) * rowPX - top - height;
		if (i >= 0 && Math.max(above, below) > height) this.element.scrollTop = i * rowPX - height / 2;
		else if (i >= 0 && above > 0) this.element.scrollTop -= above;
		else if (i >= 0 && below > 0) this.element.scrollTop += below;
		this.#draw();
	}

	#move(i) {
		this.active = this.#row(Math.max(0, Math.min(this.#rows - 1, i))).path;
		this.#reveal(this.active);
	}

	#key(event) {
		if (event.ctrlKey || event.metaKey || event.altKey) return;
		const i = Math.max(0, this.#indexOf(this.active)), row = this.#row(i), page = Math.floor(this.element.clientHeight / rowPX) - 1;
		const moves = {ArrowDown: i + 1, ArrowUp: i - 1, Home: 0, End: this.#rows - 1, PageDown: i + page, PageUp: i - page};
		if (event.key in moves) this.#move(moves[event.key]);
		else if (event.key === "Enter" || event.key === " ") location.hash = address("nodes", this.active);
		else if (event.key === "ArrowRight" && row.open) this.#move(i + 1);
		else if (event.key === "ArrowRight") row.stat?.num_children !== 0 && this.toggle(row.path);
		else if (event.key === "ArrowLeft" && row.open && row.branch) this.toggle(row.path);
		else if (event.key === "ArrowLeft") this.#move(this.#indexOf(parentOf(row.path)));
		else if (event.key.length === 1 && event.key !== "/") this.#type(event.key, i);
		else return;
		event.preventDefault();
	}

	// type goes to the next sibling whose name begins with what was typed.
	#type(key, i) {
		this.#typed = performance.now() - this.#typedAt < 1000 ? this.#typed + key.toLowerCase() : key.toLowerCase();
		this.#typedAt = performance.now();
		const {branch, at} = this.#row(i), names = (branch ?? this.root).shown;
		const begins = (name) => name.toLowerCase().startsWith(this.#typed);
		const from = (at ?? -1) + (this.#typed.length === 1 ? 1 : 0);
		let found = names.findIndex((name, j) => j >= from && begins(name));
		if (found < 0) found = names.findIndex(begins);
		if (found >= 0) this.#move(this.#indexOf(join((branch ?? this.root).path, names[found])));
	}
}
