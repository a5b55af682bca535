import {allowed, call, follow, get} from "./api.js";
import {ask, h, none, patch, table} from "./dom.js";
import {endClass, killSession, sessionLink} from "./sessions.js";
import {address, count, lasted, nameOf, nodeLink, parentOf, plain, since, user} from "./text.js";

// usual are the parents of locks and the like: if the tree is too large or its root is unreadable, only these are searched.
const usual = ["/locks", "/semaphores", "/elections", "/leases"];

const kinds = {lock: "Lock", semaphore: "Semaphore", election: "Election", lease: "Lease", unreadable: "Unknown"};

// readLocks returns what is held and waited for at or below a path.
export async function readLocks(signal, path = "/") {
	const read = (path) => get("explain", {path, query: {recursive: true}, signal});
	try {
		return await read(path);
	} catch (error) {
		if (!["TooMany", "NoAuth"].includes(error.code) || path !== "/") throw error;
	}
	const parts = await Promise.all(usual.map((path) => read(path).catch((error) => {
		if (error.code === "NoNode") return {explanations: []};
		if (["TooMany", "NoAuth"].includes(error.code)) return {explanations: [{path, purpose: "unreadable", claims: [], reason: error.message}]};
		throw error;
	})));
	return {explanations: parts.flatMap((p) => p.explanations), deadlocks: parts.flatMap((p) => p.deadlocks ?? []), partial: true};
}

// contended returns the locks and semaphores for which somebody waits, the longest wait first. An election always has candidates that wait.
export const contended = (explanations) => sorted(explanations).filter((e) => e.waiters.length && e.purpose !== "election");

// A queue item's delay is a TTL node, as a lease is.
const isQueueDelay = (path) => /\/items\/[^/]+\/not-due$/.test(path);

function sorted(explanations) {
	const oldest = (claims) => claims.reduce((a, b) => (a && a.since_ms <= b.since_ms ? a : b), undefined);
	const rank = (e) => (e.waiters.length && e.purpose !== "election" ? e.waiters[0].since_ms : Infinity);
	return explanations.filter((e) => kinds[e.purpose] && !isQueueDelay(e.path)).map((e) => {
		const waiters = e.claims.filter((c) => !c.holds).sort((a, b) => a.since_ms - b.since_ms);
		return {...e, waiters, holder: oldest(e.claims.filter((c) => c.holds))};
	}).sort((a, b) => rank(a) - rank(b) || (a.path < b.path ? -1 : 1));
}

export function locks(main, route, signal) {
	if (route.path !== "/") return lock(main, route.path, signal);
	const filter = h("input", {type: "search", placeholder: "Filter by name or holder", "aria-label": "Filter by name or holder"});
	const list = h("div");
	main.append(h("div", {class: "title"}, h("h1", null, "Locks"), filter), list);
	patch(list, h("p", {class: "muted"}, "Reading…"));
	let found, error;
	const show = () => {
		const text = filter.value.toLowerCase();
		const all = found ? sorted(found.explanations).filter((e) => [e.path, e.holder?.session?.name, e.holder?.data].join(" ").toLowerCase().includes(text)) : [];
		patch(list,
			error && h("p", {class: "error", role: "alert"}, error.message),
			found?.partial && h("p", {class: "muted"}, "The whole tree cannot be searched, so this list covers only " + usual.join(", ") + "."),
			found?.deadlocks?.map(deadlock),
			found && warnings(found.explanations),
			all.length > 0 && table("Locks", [["Name"], ["Kind"], ["Held by"], ["Held for", "number"], ["Waiting", "number"], ["Longest wait", "number"]], all.map(row)),
			found && !all.length && h("p", {class: "muted"}, text ? "No locks match the filter." : "No locks, semaphores, elections or leases are in use."));
	};
	filter.oninput = show;
	follow(signal, 2000, readLocks, (data, problem) => {
		found = data ?? found;
		error = problem;
		show();
	});
}

function row(e) {
	const waits = e.waiters.length > 0;
	return {key: e.path, cells: [
		h("a", {href: address("locks", e.path), class: "path"}, user(e.path)), kinds[e.purpose],
		e.purpose === "lease" ? h("span", {class: "muted"}, "expires in " + lasted(e.left_ms)) : holder(e), e.holder ? since(e.holder.since_ms) : none,
		waits ? count(e.waiters.length) : none, waits && e.purpose !== "election" ? since(e.waiters[0].since_ms) : none]};
}

// warnings returns a note for each lock that is shared unsafely with a ZooKeeper library.
const warnings = (explanations) => explanations.filter((e) => e.warning).map((e) => h("p", {class: "critical note"}, nodeLink(e.path), ": " + e.warning));

function holder(e) {
	if (e.purpose === "unreadable") return h("span", {class: "muted"}, e.reason ?? "not visible to you");
	const holders = e.claims.filter((c) => c.holds).length;
	if (!e.holder) return h("span", {class: "muted"}, e.left_ms > 0 ? "nobody: free in " + lasted(e.left_ms) : "nobody");
	return [client(e.holder), e.purpose === "election" && e.holder.data && [": ", label(e.holder)], holders > 1 && h("span", {class: "muted"}, ` and ${holders - 1} more`)];
}

// client returns who made a claim, by the name that the client has given itself.
export function client(claim) {
	if (!claim.session) return h("span", {class: "muted"}, "no session");
	return sessionLink(claim.session.id, claim.session.name);
}

export const deadlockTitle = (circle) => "Deadlock: " + count(circle.length, "session waits for itself", "sessions wait for each other");

// deadlockWaits links to the locks, because a holder's node disappears when its session is ended.
export const deadlockWaits = (circle, action) => [...circle.map((c) => {
	const path = lockOf(c);
	return h("div", null, client(c), " waits for ", h("a", {href: address("locks", path), class: "path"}, user(path)), " ", action?.(c));
}), h("div", null, "Unless a session does several things at a time: unrelated threads or tasks of one process share its session.")];

const lockOf = (claim) => (claim.permits ? parentOf(parentOf(claim.path)) : parentOf(claim.path)); // semaphores queue one level down

const deadlock = ({circle}) => h("div", {class: "critical note"}, h("strong", null, deadlockTitle(circle)), deadlockWaits(circle));

// readDeadlocks returns the deadlocks that involve a lock, and marks the waits that the user may cancel.
async function readDeadlocks(path, signal) {
	const circles = ((await readLocks(signal)).deadlocks ?? []).map((d) => d.circle).filter((circle) => circle.some((c) => lockOf(c) === path));
	for (const c of circles.flat()) c.cancellable = (await allowed(parentOf(c.path), signal)).includes("d");
	return circles;
}

// endableDeadlock offers to cancel a wait. Unlike ending a session, that needs no right over
// another user, and takes no lock from a client that may still be working.
const endableDeadlock = (circle) => h("div", {class: "critical note"}, h("strong", null, deadlockTitle(circle)),
	deadlockWaits(circle, (c) => c.cancellable && h("button", {class: "inline", onclick: () => cancelWait(c)}, "Cancel wait")),
	h("div", null, circle.some((c) => c.cancellable)
		? "Cancelling one wait ends the deadlock."
		: "To end it, someone who may delete nodes below one of these locks must cancel a wait."));

const cancelWait = (claim) => ask({
	title: "Cancel this wait?", action: "Cancel wait", danger: true,
	body: [h("p", null, client(claim), " stops waiting for ", h("span", {class: "path"}, user(lockOf(claim))), " and gets an error. It keeps the locks that it holds.")],
	act: async () => {
		const own = {path: claim.path, czxid: String(claim.fence)};
		const body = JSON.stringify({if: [{check: own}, {check: {path: claim.waits_for}}], then: [{delete: own}]});
		if (!(await call("POST", "transactions", {body})).held) throw new Error("Nothing was cancelled, because the queue has changed.");
	},
});

// lock shows one lock: who holds it, and the line of those who wait.
function lock(main, path, signal) {
	const view = h("div"), deadlocks = h("div");
	main.append(h("p", null, h("a", {href: "#/locks"}, "Locks")), h("h1", {class: "path"}, user(path)), deadlocks, view);
	document.title = plain(path) + " · coxswain";
	let last;
	follow(signal, 2000, (signal) => (last?.claims.every((c) => c.holds) ? [] : readDeadlocks(path, signal)), (circles, error) =>
		patch(deadlocks, error ? h("p", {class: "muted"}, "Deadlocks were not checked: " + error.message) : circles.map(endableDeadlock)));
	follow(signal, 1000, (signal) => get("explain", {path, signal}), (data, error) => {
		last = data?.explanations[0] ?? last;
		patch(view, error && h("p", {class: "error", role: "alert"}, error.message), last && warnings([last]), last && claims(last));
	});
}

// claims shows who holds what a node stands for, and who waits.
export function claims(e) {
	if (e.purpose === "absent") return h("p", {class: "muted"}, "This node does not exist, so it has no holders or waiters.");
	if (!e.claims.length) return h("p", {class: "muted"}, "No holders or waiters.");
	return table("Holders and waiters", [["State"], ["Client"], ["Since", "number"], ["Session"], ["Label"], ["Fence", "number"], ["Node"], ["Action", "number action"]], e.claims.map((c) => ({
		key: c.path, style: c.holds ? "holds" : "", cells: [
			h("span", {class: c.holds ? "strong" : "muted"}, c.holds ? {election: "leads", members: "member"}[e.purpose] ?? "holds" : "waits", c.permits ? ` (${count(c.permits, "permit")})` : c.shared && e.purpose === "lock" ? " (shared)" : ""),
			client(c), since(c.since_ms), alive(c), label(c), String(c.fence),
			nodeLink(c.path, nameOf(c.path)),
			c.session && !c.ended && h("button", {class: "quiet " + endClass(c.session), onclick: () => killSession(c.session)}, "End session")],
	})));
}

// label returns the text that a client has given to others, if it has.
function label({data, encoding}) {
	if (!data) return "";
	return encoding ? h("span", {class: "muted"}, "binary") : user(data.slice(0, 200));
}

function alive({session, ended, hidden, lease}) {
	if (lease) return nodeLink(lease, "etcd lease " + nameOf(lease));
	if (!session) return h("span", {class: "muted"}, "none (persists until deleted)");
	if (hidden) return h("span", {class: "muted"}, "not visible to you");
	if (ended) return "ended";
	if (session.attached) return "connected to server " + session.server;
	return h("span", {class: "bad"}, "disconnected, expires in " + lasted(session.left_ms ?? 0));
}
