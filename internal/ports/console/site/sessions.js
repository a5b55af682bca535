import {call, get, rewording} from "./api.js";
import {action, ask, h, none, patch, remark, table} from "./dom.js";
import {follow} from "./live.js";
import {count, lasted, nodeLink, plain, sessionAddress, user} from "./text.js";

const rowsShown = 200, readMax = 20000;

export const sessionLink = (id, name) => h("a", {href: sessionAddress(id), title: "session " + id}, name ? user(name) : h("span", {class: "path"}, id));

const resource = (id) => "sessions/" + encodeURIComponent(id);

// endButton offers to end a session. CSS shows it only to administrators and the session's own user.
// While logins are not required, anyone may end an anonymous session.
export function endButton(session, style) {
	let audience = session.user ? "for-administrators" : "for-open-clusters";
	if (session.user && session.user === document.body.dataset.user) audience = "";
	return action("End session", () => endSession(session.id), {class: `${style} ${audience}`});
}

// consequences describes what ending a session does.
const consequences = ({ephemerals, paths}) => [
	h("p", null, ephemerals ? `Its ${count(ephemerals, "ephemeral node")} will be deleted and its locks released.` : "It has no ephemeral nodes."),
	paths.length > 0 && h("pre", {tabindex: "0", "aria-label": "Ephemeral nodes"}, paths.map(plain).join("\n"))];

async function endSession(id) {
	const request = (method) => call(method, resource(id)).catch(rewording("This session has already ended.", "NoSession"));
	const seen = await request("GET");
	const effects = h("div", null, consequences(seen));
	let warned = false; // only once, or a busy session could never be ended
	return ask({
		title: "End this session?", action: "End session", danger: true,
		body: [h("p", null, seen.name ? [user(seen.name), " · "] : "", h("span", {class: "path"}, id)), effects,
			remark("Its client may keep working until it next reaches a server. It may then open a new session.")],
		act: async () => {
			const now = await request("GET");
			if (!warned && (now.ephemerals > seen.ephemerals || now.paths.some((path) => !seen.paths.includes(path)))) {
				warned = true;
				patch(effects, consequences(now));
				throw new Error("The session was not ended, because it has created nodes meanwhile. Confirm again to end it with whatever it then holds.");
			}
			await request("DELETE");
		},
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

const gone = (seen) => (seen || document.body.matches(".administers, .open") ? "This session has ended." : "This session has ended, or you may not see it.");

function session(main, id, signal) {
	const view = h("div");
	main.append(h("p", null, h("a", {href: "#/sessions"}, "Sessions")), view);
	let seen = false;
	follow(signal, (signal) => get(resource(id), {signal}), (s, error) => {
		if (error) {
			patch(view, h("h1", {class: "path"}, id), h("p", {class: error.status === 404 ? "muted" : "error", role: "alert"}, error.status === 404 ? gone(seen) : error.message));
			return;
		}
		seen = true;
		patch(view, h("div", {class: "title"}, h("h1", null, s.name ? user(s.name) : h("span", {class: "path"}, id)),
			h("div", {class: "actions"}, s.own ? remark("The console makes your changes in this session.") : endButton(s, "danger"))),
			h("dl", {class: "facts"}, [["Session", h("span", {class: "path"}, id)], ["User", s.user ? user(s.user) : none], ["Namespace", s.namespace ?? none], ["State", state(s)], ["Timeout", lasted(s.timeout_ms)], ["Writes", count(s.writes)]]
				.map(([name, value]) => h("div", null, h("dt", null, name), h("dd", null, value)))),
			h("h2", null, count(s.ephemerals, "ephemeral node")),
			h("ul", {class: "plain"}, s.paths.map((path) => h("li", {"data-key": path}, nodeLink(path)))),
			s.paths.length < s.ephemerals && h("p", {class: "muted"}, "Only the first " + count(s.paths.length) + " readable nodes are shown."));
	});
}
