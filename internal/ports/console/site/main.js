// The address of a page is in the fragment of the URL: #/nodes/app/db?as=hex. So links can be shared, and no server's log has them.
import {get, watchServer} from "./api.js";
import {configs} from "./configs.js";
import {closeDialogs, h, patch} from "./dom.js";
import {follow, refresh} from "./live.js";
import {forget, hasLogin, logIn, logOut} from "./login.js";
import {locks} from "./locks.js";
import {namespaceMenu, selectDefault} from "./namespace.js";
import {nodes} from "./nodes.js";
import {overview} from "./overview.js";
import {queues} from "./queues.js";
import {services} from "./services.js";
import {sessions} from "./sessions.js";
import {user} from "./text.js";

// A page is shown in an element until its signal is aborted. It may return a function that goes to another address of the same page.
const pages = {"": ["Overview", overview], nodes: ["Nodes", nodes], locks: ["Locks", locks], queues: ["Queues", queues], sessions: ["Sessions", sessions], services: ["Services", services], config: ["Config", configs]};

const main = document.getElementById("main");
let shown; // the current page
let lastUser; // whose data and drafts the page holds
let asked = false; // to log in: pages that ask for data again and again do so once

function parse(hash) {
	const [address, query] = hash.replace(/^#?\/?/, "").split("?");
	const [page, ...names] = address.split("/");
	try {
		return {page, path: "/" + names.map(decodeURIComponent).join("/"), query: new URLSearchParams(query)};
	} catch {
		return {page: "?"}; // not percent-encoded as it should be
	}
}

function navigate() {
	const route = parse(location.hash);
	closeDialogs();
	if (shown?.page === route.page && shown.go) {
		shown.go(route);
		return;
	}
	const first = !shown;
	shown?.controller.abort();
	shown = {page: route.page, controller: new AbortController()};
	patch(document.getElementById("pages"), Object.entries(pages).map(([page, [name]]) =>
		h("a", {href: "#/" + page, "aria-current": page === route.page && "page"}, name)));
	const [name, show] = pages[route.page] ?? ["Not found", notFound];
	document.title = name + " · coxswain";
	main.className = "page-" + (route.page || "overview");
	main.replaceChildren();
	shown.go = show(main, route, shown.controller.signal);
	if (!first) main.focus({preventScroll: true});
	scrollTo(0, 0);
}

function notFound(main) {
	main.append(h("h1", null, "There is no such page"), h("p", null, h("a", {href: "#/"}, "Go to the overview")));
}

async function readUser() {
	const query = {namespace: ""};
	const who = await get("whoami", {query});
	const listed = (await get("namespaces", {query})).namespaces ?? [];
	const names = [...new Set([...listed.map((n) => n.name), ...who.namespaces ?? []])];
	// Only a new login may select a namespace, so that the view never changes while it is in use.
	const roots = who.user && !lastUser ? (await get("roots", {query})).roots : [];
	return {who, loggedIn: Boolean(who.user) && await hasLogin(), names, roots};
}

// showUser shows who is logged in, and how to change that.
function showUser({who, loggedIn, names, roots} = {who: {}, names: [], roots: []}) {
	if (who.user && lastUser && who.user !== lastUser) return forget();
	lastUser = who.user ?? lastUser;
	if (selectDefault(names, roots)) return restart();
	if (who.user && asked) return restart(); // another tab has logged in
	document.body.dataset.user = who.user ?? "";
	document.body.classList.toggle("administers", Boolean(who.administrator));
	document.body.classList.toggle("open", who.login_required === false);
	patch(document.getElementById("who"), namespaceMenu(names),
		who.user && h("span", {title: who.administrator ? "an administrator" : null}, user(who.user)),
		h("button", {class: "quiet", onclick: loggedIn ? logOut : () => logIn(restart)}, loggedIn ? "Log out" : "Log in"));
}

function restart() {
	asked = false;
	shown?.controller.abort();
	shown = undefined;
	navigate();
	refresh();
}

addEventListener("hashchange", navigate);
addEventListener("login", async () => {
	if (asked) return;
	asked = true;
	await logIn(restart);
});
addEventListener("keydown", (event) => {
	const typing = event.target.closest("input, textarea, select, dialog");
	if (event.key !== "/" || typing || event.ctrlKey || event.metaKey || event.altKey) return;
	const filter = main.querySelector("input[type=search]");
	if (filter) {
		event.preventDefault();
		filter.focus();
	}
});
document.getElementById("skip").onclick = (event) => {
	event.preventDefault();
	main.focus();
};
navigate();
watchServer();
follow(new AbortController().signal, readUser, showUser);
