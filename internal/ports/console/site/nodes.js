import {h} from "./dom.js";
import {nodeView} from "./node.js";
import {searchInto} from "./subtree.js";
import {address, parentOf} from "./text.js";
import {Tree} from "./tree.js";

// nodes shows the tree, and beside it one node. On a narrow screen there is room for one of them: #/nodes is the tree.
export function nodes(main, route, signal) {
	const filter = h("input", {type: "search", placeholder: "Filter names, or /path", "aria-label": "Filter names, or go to a path that begins with a slash"});
	const details = h("section", {class: "node", "aria-label": "Node"});
	const tree = new Tree(signal);
	const view = nodeView(details, signal, () => tree.element.focus());
	const matches = h("div", {class: "matches"});
	const search = searchInto(matches, (path) => !tree.branch(parentOf(path)), signal);
	main.append(h("section", {class: "side", "aria-label": "Tree"}, filter, tree.element, matches), details);

	let path;
	filter.oninput = () => {
		const text = filter.value.startsWith("/") ? "" : filter.value;
		tree.setFilter(text);
		search(text);
	};
	filter.onkeydown = (event) => {
		if (event.key === "Enter" && filter.value.startsWith("/")) {
			location.hash = address("nodes", filter.value.replace(/(.)\/+$/, "$1"));
			filter.value = "";
		} else if (event.key === "Enter" || event.key === "ArrowDown") {
			event.preventDefault();
			tree.element.focus();
		}
	};

	const go = ({path: to, query}) => {
		main.classList.toggle("shows-tree", !location.hash.startsWith("#/nodes/"));
		if (to !== path) tree.select(to);
		path = to;
		view.show(path, query.get("as"));
	};
	go(route);
	return go;
}
