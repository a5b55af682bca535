import {get} from "./api.js";
import {trafficCharts} from "./charts.js";
import {announce, h, none, patch, remark, table} from "./dom.js";
import {limitFindings, namespaceTable, quotaFindings, readServices, serviceFindings} from "./findings.js";
import {follow, freshness, pauseUsualMaxMS} from "./live.js";
import {client, contended, deadlockTitle, deadlockWaits, heldFor, lockLink, readLocks, stallMS} from "./locks.js";
import {selectedNamespace} from "./namespace.js";
import {queueFindings, readQueues} from "./queues.js";
import {age, bytes, count, sentence, since, user} from "./text.js";

// Codes of problems for which requests of clients fail.
const critical = ["no-quorum", "disk-stalled", "commits-stalled", "disk-full", "memory-full", "writes-refused", "audit-log-failing",
	"migration-paused", "migration-split", "migration-lost-writes", "import-pending"];

const problemsShown = 20, locksShown = 5;
const unavailable = "Server unavailable";

// A problem that the server notices while responding begins at that moment, in every response. Its
// duration is unknown, and so is omitted. The margin covers the difference between the clocks.
const durationMinMS = 3000;

async function readCluster(signal) {
	const cluster = await get("cluster", {signal});
	for (const p of cluster.problems) if (age(Date.parse(p.since)) >= durationMinMS) p.sinceMS = Date.parse(p.since);
	return cluster;
}

// The overview's sources load independently, so that cluster problems show without a quorum.
const sources = {
	cluster: readCluster,
	locks: readLocks,
	services: readServices,
	queues: (signal) => readQueues(signal).then(({queues, partial}) => ({queues, partial: partial || queues.some((q) => !q.counts)})),
	quotas: (signal) => get("usage", {signal}),
	namespaces: (signal) => get("namespaces", {signal}),
};

export function overview(main, _, signal) {
	const data = {}, errors = {};
	const openedAt = performance.now();
	let before;
	const show = () => {
		// The data from before an outage would show healthy servers.
		if (freshness() === "silent" || errors.cluster?.status >= 500) {
			patch(main, h("h1", {class: "bad"}, unavailable), h("div", null, problemList([{
				key: "unavailable", severity: "critical", what: errors.cluster?.message ?? "Cannot reach the server.",
				detail: "The whole cluster may be down. Open another server's console, or run cox status."}])));
			if (before !== unavailable) announce(unavailable);
			before = unavailable;
			return;
		}
		const found = findings(data), names = Object.keys(sources);
		const confirming = data.locks?.suspected && performance.now() - openedAt < 2 * stallMS; // a deadlock may be older than this page
		const loading = confirming || names.some((name) => !(name in errors));
		const unchecked = names.filter((name) => errors[name] || data[name]?.partial);
		const error = errors.cluster ?? errors.namespaces;
		const scope = selectedNamespace() ? " in " + selectedNamespace() : "";
		let verdict = (unchecked.length ? "No problems found" : "All is well") + scope;
		if (data.cluster?.servers?.some((s) => s.report?.open_to_all)) verdict = "Logins are not required";
		if (data.cluster?.notices?.some((p) => ["quota-reached", "allowance-exceeded"].includes(p.code))) verdict = "Some clients have reached a limit";
		if (loading || error || freshness() !== "current") verdict = "Overview";
		if (found.length) verdict = count(found.length, "problem");
		patch(main, h("h1", {class: found.length ? "bad" : "good"}, verdict), [
			[error && h("p", {class: "error", role: "alert"}, error.message), problemList(found),
				found.length > problemsShown && remark(`Only the first ${problemsShown} problems are shown.`),
				loading && h("p", {class: "muted"}, "Reading…"),
				unchecked.length > 0 ? remark(`Not fully checked: ${unchecked.join(", ")}.`)
					: !loading && remark(`Checked: the servers, and the locks, the queues, the quotas and the services below /services${scope || ", also in each namespace"}.`)],
			data.locks && longestWaits(data.locks), data.quotas && trafficCharts(data.quotas.traffic),
			data.namespaces && namespaceTable(data.namespaces.namespaces), data.cluster && describe(data.cluster),
		].map((part) => h("div", null, part)));
		if (before !== verdict && before !== undefined) announce(verdict);
		if (!loading) before = verdict;
	};
	show();
	addEventListener("freshness", show, {signal});
	for (const [name, load] of Object.entries(sources)) {
		follow(signal, load, (loaded, error) => {
			data[name] = loaded;
			errors[name] = error;
			show();
		}, name === "cluster" ? pauseUsualMaxMS : Infinity);
	}
}

// findings returns all problems, critical ones first. The servers list causes before their effects,
// so whatever precedes a critical problem stays ahead of it.
const findings = ({cluster, locks, services, queues, quotas, namespaces}) => [
	withoutEffects(cluster?.problems ?? []).map((p, i, all) => ({
		key: p.code + p.server + p.what, severity: critical.includes(p.code) ? "critical" : "warning",
		precedesCritical: all.slice(i + 1).some((later) => critical.includes(later.code)),
		what: sentence(attributed(p)), sinceMS: p.sinceMS, detail: sentence(p.do)})),
	locks?.deadlocks?.map(({circle}) => ({key: circle[0].path, severity: "critical", what: deadlockTitle(circle), detail: deadlockWaits(circle)})),
	services?.services.flatMap(serviceFindings), queues?.queues.flatMap(queueFindings),
	quotas?.quotas.flatMap(quotaFindings), namespaces?.namespaces.flatMap(limitFindings),
].flatMap((some) => some ?? []).sort((a, b) => urgency(b) - urgency(a));

const urgency = (finding) => finding.severity === "critical" || finding.precedesCritical ? 1 : 0;

const problemList = (found) => h("ul", {class: "problems", hidden: !found.length}, found.slice(0, problemsShown).map((f) =>
	h("li", {"data-key": f.key, class: f.severity},
		h("span", {class: "what"}, f.what), f.sinceMS && h("span", {class: "muted"}, "for ", since(f.sinceMS)), h("div", null, f.detail))));

function longestWaits(found) {
	const waited = contended(found.explanations), all = waited.slice(0, locksShown);
	return h("section", null, h("h2", null, "Longest waits",
		waited.length > all.length && h("a", {href: "#/locks", class: "count"}, `${all.length} of ${count(waited.length)}`)), all.length
		? table("Longest waits", [["Lock or semaphore"], ["Held by"], ["Held for", "number"], ["Waiting", "number"], ["Longest wait", "number"]], all.map((e) => ({
			key: e.path, cells: [lockLink(e.path),
				e.holder ? client(e.holder) : "nobody", e.holder ? heldFor(e.holder) : none,
				count(e.waiters.length), since(e.waiters[0].since_ms)],
		})))
		: h("p", {class: "muted"}, found.partial
			? "No waiters were found, but part of the tree could not be read." : "No clients are waiting for a lock or semaphore."));
}

// causes are problems of one server by which others are short of something, too. Those say nothing new then.
const causes = ["disk-full", "memory-full"];
const withoutEffects = (problems) => problems.some((p) => causes.includes(p.code)) ? problems.filter((p) => p.code !== "writes-refused") : problems;

function describe(cluster) {
	const {servers} = cluster;
	return [
		migration(cluster.migration),
		h("h2", null, count(servers.length, "server")),
		table("Servers", [["Server"], ["State"], ["Role"], ["Behind", "number"], ["Free disk", "number"], ["Sessions", "number"], ["Clients", "number"], ["Release"], ["Address", "wide"]],
			servers.map((s) => ({key: s.id, cells: [
				String(s.id) + (s.id === cluster.asked ? " (this server)" : ""), state(s), s.role === "leader" ? h("span", {class: "strong"}, "leader") : s.role,
				...(s.report ? [s.behind ? count(s.behind, "entry", "entries") : "0", disk(s), count(s.report.sessions), count(s.report.connections)] : [none, none, none, none]),
				s.release ? user(s.release) : none, user(s.raft_addr, {class: "path"})]}))),
		timing(servers.filter((s) => s.report?.timing)),
		h("p", {class: "muted"}, cluster.cluster_id && ["Cluster ", h("span", {class: "path"}, cluster.cluster_id), " · "], "Feature level " + cluster.level),
	];
}

function migration(m) {
	return m && h("section", {id: "migration"}, h("h2", null, "ZooKeeper migration"),
		h("p", null, "Phase ", h("span", {class: "strong"}, m.phase), m.lag_seconds > 0 && ` · lag ${m.lag_seconds.toFixed(1)}\u00a0s`),
		m.next && h("p", {class: "muted"}, "Next: ", m.next));
}

// attributed prefixes a problem with its server, like Problem.Attributed in package health.
const attributed = (p) => new RegExp(`^(server|observer) ${p.server} `).test(p.what) ? p.what : `server ${p.server}: ${p.what}`;

const milliseconds = (seconds) => (seconds * 1000).toFixed(seconds < 0.01 ? 1 : 0) + "\u00a0ms";

function timing(servers) {
	return servers.length > 0 && h("section", null, h("h2", null, "Timing"),
		table("Timing", [["Server"], ["Fsync", "number"], ["Election timeout", "number"], ["Elections, last minute", "number"], ["Round trips"]],
			servers.map(({id, report: {timing: t}}) => ({key: id, cells: [
				String(id), milliseconds(t.fsync_seconds), milliseconds(t.election_timeout_seconds), count(t.recent_elections),
				Object.entries(t.peer_rtt_seconds).map(([peer, rtt]) => `${milliseconds(rtt)} to server\u00a0${peer}`).join(", ") || none]}))));
}

function state(s) {
	if (!s.answers) {
		return h("span", {class: "bad", title: s.error}, "unreachable", s.silent_since && [" for ", since(Date.parse(s.silent_since))]);
	}
	return s.starting || (s.report && !s.report.ready) ? h("span", {class: "bad"}, "not ready") : "ready";
}

function disk(s) {
	const full = s.report.problems?.some((p) => p.code === "disk-full");
	return h("span", {class: full && "bad"}, bytes(s.report.free_disk_bytes));
}
