import {call, get, permissions, resolveShortName} from "./api.js";
import {action, ask, failure, h, none, patch, remark, table} from "./dom.js";
import {displayName, holdsKeys} from "./etcd.js";
import {follow, freshness} from "./live.js";
import {endButton, sessionLink} from "./sessions.js";
import {address, count, lasted, nameOf, nodeLink, parentOf, plain, since, user} from "./text.js";

const rowsShown = 500, deadlocksShown = 20;

const kinds = {lock: "Lock", semaphore: "Semaphore", election: "Election", lease: "Lease", unreadable: "Unknown"};

// The server confirms a deadlock by watching it for this long, as set in package deadlock.
export const stallMS = 5000;
let confirmation = {deadlocks: []}, confirming = false;

// confirmed returns the last confirmed deadlocks that are still in found. It requests the next
// confirmation in the background, because waiting for it would delay the whole page.
function confirmed(found, read) {
	if (!found.deadlocks.length || freshness() === "isolated") { // without a quorum, nothing progresses
		confirmation = {deadlocks: []};
		return [];
	}
	if (!confirming) {
		confirming = true;
		read().then(({deadlocks}) => { confirmation = {deadlocks}; }, (error) => {
			if (error.name !== "AbortError") confirmation = {error};
		}).finally(() => { confirming = false; });
	}
	if (confirmation.error) throw confirmation.error;
	const claims = new Map(found.explanations.flatMap((e) => e.claims).map((c) => [c.path, c]));
	const remains = (c) => String(claims.get(c.path)?.fence) === String(c.fence) && !claims.get(c.path).holds && claims.has(c.waits_for);
	return confirmation.deadlocks.filter(({circle}) => circle.every(remains));
}

// readExplanations explains a node, and adds to each holder when it was granted.
export async function readExplanations(path, query, signal) {
	const found = await get("explain", {path, query: {granted: true, ...query}, signal});
	for (const c of found.explanations.flatMap((e) => e.claims)) c.granted = found.granted?.[c.path];
	return found;
}

// heldFor returns how long ago a holder stopped waiting, as a range if the server does not know exactly.
export const heldFor = ({granted: {earliest_ms, latest_ms}}) => (earliest_ms === latest_ms ? since(latest_ms) : [since(latest_ms), " to ", since(earliest_ms)]);

// readLocks returns what is held and waited for, and the deadlocks, or only those that involve lock.
// partial means that some nodes were unreadable, and suspected that a wait cycle may yet turn out
// to be a deadlock.
export async function readLocks(signal, lock) {
	const read = (query) => readExplanations("/", {recursive: true, ...query}, signal);
	const found = await read({unconfirmed: true, granted: !lock});
	const all = confirmed(found, read), suspected = found.deadlocks.length > all.length;
	const deadlocks = all.filter(({circle}) => !lock || circle.some((c) => lockOf(c) === lock));
	await Promise.all(deadlocks.slice(0, deadlocksShown).flatMap((d) => d.circle).map(async (c) => {
		c.cancellable = noticesDeletion(c) && (await permissions(c.path, signal)).can("delete");
	}));
	const has = (purpose) => found.explanations.some((e) => e.purpose === purpose);
	return {...found, deadlocks, suspected, partial: has("unreadable"), truncated: has("truncated")};
}

// lockName returns a lock's path, with an etcd lock's prefix as its clients write it.
const lockName = (path) => (holdsKeys(parentOf(path))
	? `${displayName(parentOf(path), nameOf(path)).replace(/\/$/, "")} (in ${parentOf(parentOf(path))})` : path);

export const lockLink = (path) => h("a", {href: address("locks", path), class: "path"}, user(lockName(path)));

// contended returns the locks and semaphores for which somebody waits, the longest wait first. An election always has candidates that wait.
export const contended = (explanations) => sorted(explanations).filter((e) => e.waiters.length && e.purpose !== "election");

function sorted(explanations) {
	const oldest = (claims) => claims.reduce((a, b) => (a && a.granted.latest_ms <= b.granted.latest_ms ? a : b), undefined);
	const rank = (e) => (e.waiters.length && e.purpose !== "election" ? e.waiters[0].since_ms : Infinity);
	return explanations.filter((e) => kinds[e.purpose] && (e.path !== "/" || e.claims.length)).map((e) => {
		const waiters = e.claims.filter((c) => !c.holds).sort((a, b) => a.since_ms - b.since_ms);
		return {...e, waiters, holder: oldest(e.claims.filter((c) => c.holds))};
	}).sort((a, b) => rank(a) - rank(b) || !a.holder - !b.holder || (a.path < b.path ? -1 : 1));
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
		const all = found ? sorted(found.explanations).filter((e) => [lockName(e.path), e.holder?.session?.name, e.holder?.data].join(" ").toLowerCase().includes(text)) : [];
		patch(list,
			error && h("p", {class: "error", role: "alert"}, error.message),
			found?.partial && remark("Only the locks that you may read are listed."),
			found?.truncated && remark("Leases are not listed, because there are too many ephemeral and TTL nodes. All locks, semaphores and elections are."),
			found?.deadlocks.slice(0, deadlocksShown).map(deadlock),
			found?.deadlocks.length > deadlocksShown && remark(`Showing ${deadlocksShown} of ${count(found.deadlocks.length)} deadlocks.`),
			all.length > rowsShown && remark(`Showing ${rowsShown} of ${count(all.length)}, longest waits first. The filter searches all of them.`),
			found && warnings(found.explanations),
			all.length > 0 && table("Locks", [["Name"], ["Kind"], ["Held by"], ["Held for", "number"], ["Waiting", "number"], ["Longest wait", "number"]], all.slice(0, rowsShown).map(row)),
			found && !found.partial && !found.truncated && !all.length && h("p", {class: "muted"}, text ? "No locks match the filter." : "No locks, semaphores, elections or leases are in use."));
	};
	filter.oninput = show;
	follow(signal, readLocks, (data, problem) => {
		found = data;
		error = problem;
		show();
	});
}

function row(e) {
	const waits = e.waiters.length > 0;
	return {key: e.path, cells: [
		lockLink(e.path), kinds[e.purpose],
		e.purpose === "lease" ? h("span", {class: "muted"}, "expires in " + lasted(e.left_ms)) : holder(e), e.holder ? heldFor(e.holder) : none,
		waits ? count(e.waiters.length) : none, waits && e.purpose !== "election" ? since(e.waiters[0].since_ms) : none]};
}

// warnings returns a note for each lock that is shared unsafely with a ZooKeeper library.
const warnings = (explanations) => explanations.filter((e) => e.warning).map((e) => h("p", {class: "critical note"}, nodeLink(e.path), ": " + e.warning));

function holder(e) {
	if (e.purpose === "unreadable") return h("span", {class: "muted"}, "not visible to you");
	const holders = e.claims.filter((c) => c.holds).length;
	if (!e.holder) return h("span", {class: "muted"}, e.left_ms > 0 ? "nobody: free in " + lasted(e.left_ms) : "nobody");
	return [client(e.holder), e.purpose === "election" && e.holder.data && [": ", label(e.holder)], holders > 1 && h("span", {class: "muted"}, ` and ${holders - 1} more`)];
}

// client returns who made a claim, by the name that the client has given itself.
export function client(claim) {
	if (claim.lease) return nodeLink(claim.lease, "etcd lease " + nameOf(claim.lease));
	if (!claim.session) return h("span", {class: "muted"}, "no session");
	return sessionLink(claim.session.id, claim.session.name);
}

export const deadlockTitle = (circle) => "Deadlock: " + count(circle.length, "session waits for itself", "sessions wait for each other");

// deadlockWaits links to the locks, because a holder's node disappears when its session is ended.
// It prefers cancelling a wait. Unlike ending a session, that needs no right over another user, and
// takes no lock from a client that may still be working.
export const deadlockWaits = (circle) => [
	...circle.map((c) => h("div", null, client(c), " waits for ", lockLink(lockOf(c)), " ", c.cancellable
		? action("Cancel wait", () => cancelWait(c), {class: "inline"})
		: !noticesDeletion(c) && isEndable(c) && endButton(c.session, "inline"))),
	h("div", null, `No lock has changed hands for ${stallMS / 1000} s. The threads of a process share its session, so one that is still working may yet release a lock.`),
	h("div", null, remedy(circle))];

function remedy(circle) {
	if (circle.some((c) => c.cancellable)) return "Cancelling one wait ends the deadlock.";
	if (circle[0].lease) return "To end it, revoke one of these leases with etcdctl lease revoke.";
	if (!circle.some(noticesDeletion)) return "To end it, end one of these sessions.";
	return "To end it, someone who may delete nodes below one of these locks must cancel a wait.";
}

const isEndable = ({session, ended, hidden}) => Boolean(session) && !ended && !hidden;

const kazooQueue = "-__lock__"; // follows the path of a semaphore

// The waiters of etcd and of ZooKeeper libraries keep waiting, or queue again, if their node is deleted.
const noticesDeletion = ({path, lease}) => !lease && /^(lock|read|candidate|wait)-\d+$/.test(nameOf(path));

function lockOf({path, lease, permits}) {
	if (lease) return path.replace(/[-0-9a-f]+$/, ""); // an etcd contender's key ends with its lease
	if (permits && parentOf(path).endsWith(kazooQueue)) return parentOf(path).slice(0, -kazooQueue.length);
	return permits ? parentOf(parentOf(path)) : parentOf(path); // semaphores queue one level down
}

const deadlock = ({circle}) => h("div", {class: "critical note"}, h("strong", null, deadlockTitle(circle)), deadlockWaits(circle));

const cancelWait = (claim) => ask({
	title: "Cancel this wait?", action: "Cancel wait", dismiss: "Keep waiting", danger: true,
	body: [h("p", null, client(claim), " stops waiting for ", h("span", {class: "path"}, user(lockOf(claim))), " and gets an error. It keeps the locks that it holds.")],
	act: async () => {
		const own = {path: claim.path, czxid: String(claim.fence)};
		const body = JSON.stringify({if: [{check: own}, {check: {path: claim.waits_for}}], then: [{delete: own}]});
		if (!(await call("POST", "transactions", {body})).held) throw new Error("Nothing was cancelled, because the queue has changed.");
	},
});

// lock shows one lock: who holds it, and the line of those who wait.
function lock(main, path, signal) {
	const view = h("div", null, remark("Reading…"));
	main.append(h("p", null, h("a", {href: "#/locks"}, "Locks")), h("h1", {class: "path"}, user(lockName(path))), view);
	document.title = plain(lockName(path)) + " · coxswain";
	const load = async () => {
		await resolveShortName("locks", path, signal); // on every load, because the lock may not exist yet
		const [e] = (await readExplanations(path, {}, signal)).explanations;
		const deadlocks = e.claims.some((c) => !c.holds) && await readLocks(signal, path).then(
			(found) => found.deadlocks.map(deadlock), (error) => remark("Deadlocks were not checked: " + error.message));
		return [h("div", null, deadlocks, warnings([e])), claims(e)];
	};
	follow(signal, load, (content, error) => patch(view, failure(error), content));
}

// claims shows who holds what a node stands for, and who waits.
export function claims(e) {
	if (e.purpose === "absent") return h("p", {class: "muted"}, "This node does not exist, so it has no holders or waiters.");
	if (!e.claims.length) return h("p", {class: "muted"}, "No holders or waiters.");
	return table("Holders and waiters", [["State"], ["Client"], ["For", "number"], ["Requested", "number"], ["Session"], ["Label"], ["Fence", "number"], ["Node"], ["Action", "number action"]], e.claims.map((c) => ({
		key: c.path, style: c.holds ? "holds" : "", cells: [
			h("span", {class: c.holds ? "strong" : "muted"}, c.holds ? {election: "leads", members: "member"}[e.purpose] ?? "holds" : "waits", c.permits ? ` (${count(c.permits, "permit")})` : c.shared && e.purpose === "lock" ? " (shared)" : ""),
			client(c), c.holds ? heldFor(c) : since(c.since_ms), since(c.since_ms, " ago"), alive(c), label(c), String(c.fence),
			nodeLink(c.path, displayName(parentOf(c.path), nameOf(c.path))),
			isEndable(c) && endButton(c.session, "danger")],
	})));
}

// label returns the text that a client has given to others, if it has.
function label({data, encoding}) {
	if (!data) return "";
	return encoding ? h("span", {class: "muted"}, "binary") : user(data.slice(0, 200));
}

function alive({session, ended, hidden, lease}) {
	if (lease) return "ends with its lease";
	if (!session) return h("span", {class: "muted"}, "none (persists until deleted)");
	if (hidden) return h("span", {class: "muted"}, "not visible to you");
	if (ended) return "ended";
	if (session.attached) return "connected to server " + session.server;
	return h("span", {class: "bad"}, "disconnected, expires in " + lasted(session.left_ms ?? 0));
}
