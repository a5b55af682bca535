// @ts-check
// The page of one job, which may have left its queue.
import {call, get, rewording} from "./api.js";
import {action, ask, failure, h, patch, remark} from "./dom.js";
import {fromBase64, hexOf, indentJSON, isJSON} from "./formats.js";
import {follow} from "./live.js";
import {address, count, plain, plainLines, since, user, userLines} from "./text.js";

/**
 * @typedef {{text?: string, base64?: string}} Value
 * @typedef {{attempt: number, time_ms: number, error: string}} Failure
 * @typedef {{id: string, state: string, attempts: number, errors?: Failure[], progress?: Value, result?: Value,
 *   result_dropped?: boolean, actions?: string[]}} Job
 */

/** @type {(queue: string, ...names: string[]) => string} */
export const resource = (queue, ...names) => ["queues", queue, ...names].map(encodeURIComponent).join("/");

/** @type {(queue: string, id: string) => string} */
export const jobAddress = (queue, id) => address("queues", queue, "?" + new URLSearchParams({job: id}));

/** @type {(job: {errors?: Failure[]}) => unknown} */
export const errorList = ({errors}) => errors?.toReversed().map(({attempt, time_ms, error}) =>
	h("div", {class: "attempt"}, h("div", {class: "muted"}, `Attempt ${attempt}, `, since(time_ms, " ago")), h("div", {class: "path"}, userLines(error))));

/**
 * @param {HTMLElement} main
 * @param {string} queue
 * @param {string} id in either form
 * @param {AbortSignal} signal
 */
export function jobPage(main, queue, id, signal) {
	const view = h("div", null, remark("Reading…"));
	document.title = plain(id) + " · coxswain";
	main.append(h("p", null, h("a", {href: "#/queues"}, "Queues"), " · ", h("a", {href: address("queues", queue), class: "path"}, user(queue))), view);
	/** @type {() => Promise<Job>} */
	const load = () => get(resource(queue, "jobs", id), {signal});
	follow(signal, load, (job, error) => patch(view,
		h("div", {class: "title"}, h("h1", {class: "path"}, user(job?.id ?? id)),
			h("div", {class: "actions"}, job?.actions?.includes("abort") && action("Abort", () => abort(queue, job)))),
		failure(error), job && details(job)));
}

/** @param {Job} job */
function details(job) {
	if (job.state === "unknown") {
		return [h("p", {class: "strong"}, "The state of this job is unknown."),
			remark("It was never added, ended without a result, or moved to another queue, or its result has expired.")];
	}
	const facts = [["State", h("span", {class: job.state === "failed" && "bad"}, job.state)], ["Attempts", count(job.attempts)]];
	return [
		h("dl", {class: "facts"}, facts.map(([name, value]) => h("div", null, h("dt", null, name), h("dd", null, value)))),
		valueSection("Progress", job.progress), valueSection("Result", job.result),
		job.result_dropped && h("p", {class: "warning note"}, "The job has finished, but its result could not be stored."),
		job.errors && h("section", {"data-key": "Errors"}, h("h2", null, "Errors"), errorList(job)),
	];
}

/** @type {(title: string, value?: Value) => unknown} */
function valueSection(title, value) {
	if (!value) return false;
	const text = value.base64 ? hexOf(fromBase64(value.base64)) : value.text ?? "";
	return h("section", {"data-key": title}, h("h2", null, title),
		text ? h("pre", {tabindex: "0", "aria-label": title}, plainLines(isJSON(text) ? indentJSON(text) : text)) : remark("It is empty."));
}

/** @type {(queue: string, job: Job) => Promise<boolean>} */
const abort = (queue, {id}) => ask({
	title: "Abort this job?", action: "Abort job", dismiss: "Keep job", danger: true,
	body: [h("p", {class: "path"}, user(id)), h("p", null, "It is removed from the queue and cannot be restored. If it is running, its handler is told to stop.")],
	act: () => call("POST", resource(queue, "abort"), {body: JSON.stringify({id})})
		.catch(rewording("This job has already left the queue.", "NoNode")),
});
