import {call, get} from "./api.js";
import {ask, h, none, patch, table} from "./dom.js";
import {follow} from "./live.js";
import {count, lasted, nodeLink, sessionAddress, user} from "./text.js";

const rowsShown = 200, readMax = 20000;

export const sessionLink = (id, name) => h("a", {href: sessionAddress(id), title: "session " + id}, name ? user(name) : h("span", {class: "path"}, id));

// endClass shows an "End session" button only to administrators and the session's own user.
export const endClass = (session) => (session.user && session.user === document.body.dataset.user ? "" : "for-administrators");

// killSession asks, and ends a session. It returns whether that was done.
export async function killSession({id, name, ephemerals}) {
	return ask({
		title: "End this session?", action: "End session", danger: true,
		body: [h("p", null, name ? [user(name), " · "] : "", h("span", {class: "path"}, id)),
			h("p", null, ephemerals ? `Its ${count(ephemerals, "ephemeral node")} will be deleted and its locks released.` : "It has no ephemeral nodes."),
			h("p", {class: "muted"}, "Its client is notified. It may open a new session.")],
		act: () => call("DELETE", "sessions/" + encodeURIComponent(id)),
	});
}

// readSessions reads all sessions, or the first 20,000.
async function readSessions(signal) {
	const all = [];
	for (let after = ""; ;) {
		const page = await get("sessions", {query: after ? {after} : undefined, signal});
		all.push(...page.sessions);
		after = page.next;
		if (!after || all.length >= readMax) return {all, more: Boolean(after)};
	}
}

export function sessions(main, route, signal) {
	if (route.path !== "/") return session(main, route.path.slice(1), signal);
	const filter = h("input", {type: "search", placeholder: "Filter by name, user or id", "aria-label": "Filter by name, user or id"});
	const list = h("div");
	main.append(h("div", {class: "title"}, h("h1", null, "Sessions"), filter), list);
	patch(list, h("p", {class: "muted"}, "Reading…"));
	let found, error, rows = rowsShown;
	const show = () => {
		const text = filter.value.toLowerCase();
		const all = (found?.all ?? []).filter((s) => [s.name, s.user, s.id].join(" ").toLowerCase().includes(text));
		// Lost sessions are what people look for; then those that own most.
		all.sort((a, b) => a.attached - b.attached || b.ephemerals - a.ephemerals);
		patch(list,
			error && h("p", {class: "error", role: "alert"}, error.message),
			found && h("p", {class: "muted"}, count(all.length, "session"), found.more && " of the oldest " + count(readMax)),
			all.length > 0 && table("Sessions", [["Client"], ["User"], ["Session"], ["State"], ["Ephemeral nodes", "number"], ["Timeout", "number"], ["Writes", "number"]], all.slice(0, rows).map((s) => ({
				key: s.id, cells: [s.name ? user(s.name) : h("span", {class: "muted"}, "unnamed"), s.user ? user(s.user) : none, h("a", {href: sessionAddress(s.id), class: "path"}, s.id), state(s),
					count(s.ephemerals), lasted(s.timeout_ms), count(s.writes)]}))),
			all.length > rows && h("button", {onclick: () => { rows *= 4; show(); }}, "Show more"));
	};
	filter.oninput = show;
	follow(signal, readSessions, (data, problem) => {
		found = data;
		error = problem;
		show();
	});
}

const state = (s) => s.attached ? "connected to server " + s.server : h("span", {class: "bad"}, "disconnected, expires in " + lasted(s.left_ms ?? 0));

function session(main, id, signal) {
	const view = h("div");
	main.append(h("p", null, h("a", {href: "#/sessions"}, "Sessions")), view);
	follow(signal, (signal) => get("sessions/" + encodeURIComponent(id), {signal}), (s, error) => {
		if (error) {
			patch(view, h("h1", {class: "path"}, id), h("p", {class: error.status === 404 ? "muted" : "error", role: "alert"}, error.status === 404 ? "This session has ended." : error.message));
			return;
		}
		patch(view, h("div", {class: "title"}, h("h1", null, s.name ? user(s.name) : h("span", {class: "path"}, id)),
			h("div", {class: "actions"}, h("button", {class: "danger " + endClass(s), onclick: () => killSession(s)}, "End session"))),
			h("dl", {class: "facts"}, [["Session", h("span", {class: "path"}, id)], ["User", s.user ? user(s.user) : none], ["Namespace", s.namespace ?? none], ["State", state(s)], ["Timeout", lasted(s.timeout_ms)], ["Writes", count(s.writes)]]
				.map(([name, value]) => h("div", null, h("dt", null, name), h("dd", null, value)))),
			h("h2", null, count(s.ephemerals, "ephemeral node")),
			h("ul", {class: "plain"}, s.paths.map((path) => h("li", {"data-key": path}, nodeLink(path)))),
			s.paths.length < s.ephemerals && h("p", {class: "muted"}, "Only the first " + count(s.paths.length) + " readable nodes are shown."));
	});
}
