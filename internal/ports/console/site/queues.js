// @ts-check
// The gateway interprets a queue's nodes, so nothing here depends on their layout.
import {call, get, ignoring, resolveShortName, rewording} from "./api.js";
import {action, ask, failure, h, none, patch, remark, table} from "./dom.js";
import {errorList, jobAddress, jobPage, resource} from "./job.js";
import {follow} from "./live.js";
import {sessionLink} from "./sessions.js";
import {address, bytes, count, moment, plain, plainLines, since, until, user} from "./text.js";

/**
 * @typedef {"failed" | "claimed" | "blocked" | "ready" | "delayed"} State
 * @typedef {Record<State, number> & {oldest_ms?: number, failed_elsewhere?: number}} Counts
 * @typedef {{queue: string, length: number, consumers: number, counts?: Counts, unreadable?: boolean, paused?: boolean,
 *   schedules?: Schedule[]}} Summary
 * @typedef {{name: string, cron: string, zone: string, next_ms: number, overdue: boolean}} Schedule
 * @typedef {{id: string, name: string, path: string, czxid: string, state: State, priority: number, attempts: number, added_ms: number,
 *   due_ms?: number, claimed_ms?: number, session?: string, bytes: number, text?: string, base64?: string,
 *   actions?: string[], from?: string, errors?: {attempt: number, time_ms: number, error: string}[]}} Item
 * @typedef {{counts: Counts, items: Item[], next: Partial<Record<State, string>>, partial?: boolean, paused?: boolean,
 *   actions?: string[]}} Page
 */

/** @type {[State, string][]} */
const states = [["failed", "Failed"], ["claimed", "Claimed"], ["blocked", "Blocked"], ["ready", "Ready"], ["delayed", "Delayed"]];
const previewLength = 120;
const readyListedMax = 1000; // the gateway's limit

/** @type {(queue: string) => unknown} */
const queueLink = (queue) => h("a", {href: address("queues", queue), class: "path"}, user(queue));

/** @type {(counts?: Counts) => number} Jobs in a failed queue are also counted in their state there. */
const failedJobs = (counts) => (counts?.failed ?? 0) + (counts?.failed_elsewhere ?? 0);

/**
 * Returns the overview's findings for a queue.
 * @param {Summary} summary
 * @returns {import("./findings.js").Finding[]}
 */
export const queueFindings = ({queue, counts, schedules}) => [
	...(failedJobs(counts) ? [{key: "failed " + queue, what: [queueLink(queue), " has ", count(failedJobs(counts), "failed job")],
		detail: "Open the queue to see the errors, and retry or remove the jobs."}] : []),
	...(schedules ?? []).filter((s) => s.overdue).map((s) => ({key: `overdue ${queue} ${s.name}`,
		what: ["Schedule ", user(s.name), " of ", queueLink(queue), " is overdue"], detail: "Start a worker for the queue, or check its quota."})),
].map((finding) => ({...finding, severity: "warning"}));

/** @type {(counts?: Counts) => unknown} */
const oldestReady = (counts) => (counts?.oldest_ms ? ["queued ", since(counts.oldest_ms, " ago")] : none);

/**
 * Shows all queues, the queue at the route's path, or one of its jobs.
 * @param {HTMLElement} main
 * @param {{path: string, query: URLSearchParams}} route
 * @param {AbortSignal} signal
 */
export function queues(main, {path, query}, signal) {
	const job = query.get("job");
	if (job) return jobPage(main, path, job, signal);
	const view = h("div", null, remark("Reading…")), listing = path === "/";
	if (listing) main.append(h("h1", null, "Queues"), view);
	else main.append(h("p", null, h("a", {href: "#/queues"}, "Queues")), h("div", {class: "title"}, h("h1", {class: "path"}, user(path)), jobFinder(path)), view);
	if (!listing) document.title = plain(path) + " · coxswain";
	follow(signal, () => (listing ? queueList(signal) : itemList(path, query, signal)), (content, error) => patch(view, failure(error), content));
}

/** @type {(queue: string) => unknown} It also finds the jobs that have ended, which are not listed. */
const jobFinder = (queue) => h("input", {type: "search", placeholder: "Job ID", "aria-label": "Look up a job by its ID", spellcheck: "false",
	onkeydown: (/** @type {KeyboardEvent & {target: HTMLInputElement}} */ {key, target}) => {
		if (key === "Enter" && target.value.trim()) location.assign(jobAddress(queue, target.value.trim()));
	}});

/** @type {(signal: AbortSignal) => Promise<{queues: Summary[], partial?: boolean}>} */
export const readQueues = (signal) => get("queues", {query: {everywhere: true}, signal});

/** @param {AbortSignal} signal */
async function queueList(signal) {
	const {queues, partial} = await readQueues(signal);
	const columns = [["Queue"], ...["Items", "Ready", "Claimed", "Delayed", "Failed", "Oldest ready", "Idle consumers"].map((name) => [name, "number"])];
	return [
		queues.length > 0 && table("Queues", columns, queues.map(queueRow)),
		partial ? remark("This list may be incomplete: some nodes are unreadable, or there are too many.")
			: !queues.length && remark("No queue has items, schedules or waiting consumers."),
	];
}

/** @param {Summary} summary */
function queueRow({queue, length, consumers, counts, unreadable, paused}) {
	const link = [queueLink(queue), paused && h("span", {class: "muted"}, " paused")];
	if (unreadable) return {key: queue, cells: [link, "not visible to you", none, none, none, none, none, none]};
	const byState = counts ? [counts.ready, counts.claimed, counts.delayed, failedJobs(counts)].map((n) => count(n)) : ["open to count", none, none, none];
	return {key: queue, cells: [link, count(length), ...byState, oldestReady(counts), count(consumers)]};
}

/**
 * @param {string} queue
 * @param {URLSearchParams} query selects a later page of one state
 * @param {AbortSignal} signal
 */
async function itemList(queue, query, signal) {
	await resolveShortName("queues", queue, signal); // on every load, because the queue may not exist yet
	/** @type {[Page, {schedules: Schedule[]} | undefined]} */
	const [{counts, items, next, partial, paused, actions: offered = []}, listed] = await Promise.all([
		get(resource(queue, "items"), {query: {after: query.get("after") ?? ""}, signal}),
		get(resource(queue, "schedules"), {signal}).catch(ignoring("NoAuth"))]);
	if (!items.length && !partial && !paused && listed?.schedules.length === 0 && !query.has("after")) {
		return [remark("There are no items or schedules at this path."), pauseControl(queue, false, offered),
			!queue.includes("/queues/") && remark("The queue named ", user(queue.slice(1)), " is at ", queueLink("/queues" + queue), ".")];
	}
	const facts = [["Ready", count(counts.ready)], ["Claimed", count(counts.claimed)], ["Delayed", count(counts.delayed)],
		["Failed", count(failedJobs(counts))], ["Oldest ready", oldestReady(counts)]];
	const columns = [["Item"], ["State", "wide"], ["Attempts", "number"], ["Priority", "number"], ["Queued", "number"], ["Action", "number action wide"]];
	return [
		h("dl", {class: "facts"}, facts.map(([name, value]) => h("div", null, h("dt", null, name), h("dd", null, value)))),
		pauseControl(queue, Boolean(paused), offered),
		listed ? scheduleTable(listed.schedules) : remark("The schedules are not visible to you."),
		partial && remark("Only the items that you may read are counted and listed."),
		query.has("state") && h("p", null, h("a", {href: address("queues", queue)}, "First page")),
		states.filter(([state]) => counts[state] > 0 && state === (query.get("state") ?? state)).map(([state, title]) => {
			const shown = items.filter((item) => item.state === state), after = next[state];
			return h("section", {"data-key": state, class: "items"},
				h("h2", null, title, shown.length < counts[state] && h("span", {class: "muted count"}, `${shown.length} of ${count(counts[state])}`),
					after && h("a", {class: "count", href: address("queues", queue, "?" + new URLSearchParams({state, after}))}, "Next page")),
				table(title + " items", state === "failed" ? columns.with(4, ["Failed", "number"]) : columns, shown.map((item) => ({key: item.name, detail: errorList(item), cells: [
					[h("div", null, idLink(queue, item)), preview(item)], describe(item), attempts(item), String(item.priority), since(item.added_ms, " ago"), actions(queue, item)]}))),
				state === "ready" && !after && counts.ready > readyListedMax && remark(`Only the next ${count(readyListedMax)} ready items are listed.`));
		}),
	];
}

/** @type {(queue: string, paused: boolean, offered: string[]) => unknown} */
function pauseControl(queue, paused, offered) {
	const label = paused ? "Resume" : "Pause";
	const toggle = () => ask({
		title: label + " this queue?", action: label, danger: !paused,
		body: h("p", null, paused ? "Workers take jobs again." : "Running jobs finish, but workers take no others. Jobs can still be added."),
		act: () => call(paused ? "DELETE" : "PUT", resource(queue, "pause")),
	});
	return h("p", {"data-key": "pause"}, paused && h("span", {class: "strong"}, "This queue is paused. "), offered.includes(label.toLowerCase()) && action(label, toggle));
}

/** @type {(schedules: Schedule[]) => unknown} */
const scheduleTable = (schedules) => schedules.length > 0 && h("section", {"data-key": "schedules"}, h("h2", null, "Schedules"),
	table("Schedules", [["Schedule"], ["Rule"], ["Time zone", "wide"], ["Next run", "wide"]], schedules.map((s) => ({key: s.name, cells: [
		user(s.name), user(s.cron, {class: "path"}), user(s.zone),
		[moment(s.next_ms, s.zone), ", ", s.overdue ? h("span", {class: "bad"}, "overdue for ", since(s.next_ms)) : ["in ", until(s.next_ms)]]]}))));

/** @type {(queue: string, item: Item) => unknown} */
const idLink = (queue, {id}) => h("a", {href: jobAddress(queue, id), class: "path"}, user(id));

/** @type {(item: Item) => string} */
const payload = ({text, base64, bytes: size}) => text || `(${bytes(size)}${base64 ? ", binary" : ""})`;

/** @param {Item} item */
function preview(item) {
	const text = payload(item);
	return h("div", {class: "path"}, user(text.length > previewLength ? text.slice(0, previewLength) + "…" : text));
}

/** @type {(item: Item) => string} A job's count starts over in a failed queue, but its errors are numbered. */
const attempts = ({attempts, from, errors}) => (from && !attempts ? String(errors?.at(-1)?.attempt ?? none) : count(attempts));

/** @param {Item} item */
function describe(item) {
	if (item.state === "delayed") return ["due in ", until(item.due_ms)];
	if (item.state === "claimed") return ["claimed by ", sessionLink(item.session), " for ", since(item.claimed_ms)];
	if (item.state === "failed") return h("span", {class: "bad"}, "failed");
	return item.state === "ready" ? ["ready", item.from && [", after failing in ", queueLink(item.from)]] : h("span", {class: "bad"}, "blocked by a child node");
}

/** @type {(queue: string, item: Item) => unknown} */
function actions(queue, item) {
	/** @param {string} effect */
	const body = (effect) => [h("p", null, idLink(queue, item)),
		h("pre", {tabindex: "0", "aria-label": "Payload"}, plainLines(payload(item))), h("p", null, effect)];
	const makeDue = () => ask({
		title: "Make this item due?", action: "Make due", danger: false, body: body("A consumer can take it at once."),
		act: () => call("POST", resource(queue, "items", item.name, "due")),
	});
	const identified = {path: "", body: JSON.stringify({id: item.id})};
	const retry = () => ask({
		title: "Retry this job?", action: "Retry", danger: false, body: body(`It keeps its ID, and gets new attempts in ${plain(item.state === "failed" ? queue : item.from ?? queue)}.`),
		act: () => call("POST", resource(queue, "requeue"), identified)
			.catch(rewording("This job is no longer among the failed jobs. It has already been retried or removed.", "BadArguments", "NoNode", "NodeExists")),
	});
	const guard = {path: "", body: JSON.stringify({id: item.name, czxid: item.czxid, text: item.text, base64: item.base64})};
	const remove = () => ask({
		title: "Remove this item?", action: "Remove item", dismiss: "Keep item", danger: true,
		body: body("It is removed from the queue and cannot be restored."),
		act: () => call("POST", resource(queue, "cancel"), guard)
			.catch(rewording("This job has already left the queue, or its data has changed.", "NoNode")),
	});
	/** @type {Record<string, [string, () => unknown]>} */
	const buttons = {requeue: ["Retry", retry], due: ["Make due", makeDue], cancel: ["Remove", remove]};
	return item.actions?.map((name) => action(...buttons[name], {class: "inline"})) ?? "";
}
