// @ts-check
// Application problems for the overview: failing services and exhausted limits.
import {get} from "./api.js";
import {h, table} from "./dom.js";
import {selectedNamespace} from "./namespace.js";
import {listServices} from "./services.js";
import {address, bytes, count, nodeLink, user, userLines} from "./text.js";

/**
 * @typedef {{key: string, severity: "critical" | "warning", what: unknown, detail: unknown}} Finding
 * @typedef {{used: number, limit?: number}} Resource
 * @typedef {{path: string, nodes: Resource, bytes: Resource}} Quota
 * @typedef {Quota & {name: string, sessions: Resource, watches: Resource, write_rate?: number}} Namespace
 * @typedef {{name: string, namespace: string, instances: {health: string, note?: string}[]}} Service
 */

const warningRatio = 0.9;
const namespacesScanned = 50; // each costs one request per refresh
const namespacesShown = 10;

/** @type {(r: Resource) => number} */
const ratio = (r) => (r.limit ? r.used / r.limit : 0);

/** @type {(r: Resource, format?: (n: number) => string) => string} */
const usage = (r, format = count) => format(r.used) + (r.limit ? " of " + format(r.limit) : "");

/**
 * Reads the services of the selected namespace, or of the cluster and its first namespaces.
 * @param {AbortSignal} signal
 * @returns {Promise<{services: Service[], partial: boolean}>}
 */
export async function readServices(signal) {
	const selected = selectedNamespace() ?? "";
	/** @type {Namespace[]} */
	const others = selected ? [] : (await get("namespaces", {signal})).namespaces;
	const services = [];
	let partial = others.length > namespacesScanned;
	for (const namespace of [selected, ...others.slice(0, namespacesScanned).map((n) => n.name)]) {
		try {
			const found = await (namespace === selected ? listServices(signal) : get("services", {query: {instances: true, namespace}, signal}));
			partial ||= Boolean(found.partial);
			for (const service of found.services) {
				services.push({...service, namespace});
				partial ||= Boolean(service.unreadable);
			}
		} catch (error) {
			if (/** @type {{code?: string}} */ (error).code !== "NoAuth") throw error;
			partial = true;
		}
	}
	return {services, partial};
}

/**
 * @param {Service} service
 * @returns {Finding[]}
 */
export function serviceFindings({name, namespace, instances}) {
	const failing = instances.filter((i) => i.health !== "passing");
	if (!failing.length) return [];
	const elsewhere = namespace !== (selectedNamespace() ?? "");
	const href = (elsewhere ? "?namespace=" + namespace : "") + address("services", "/" + name);
	return [{
		key: `service ${namespace}/${name}`, severity: failing.length === instances.length ? "critical" : "warning",
		what: ["Service ", h("a", {href}, user(name)), elsewhere && " in " + namespace, `: ${failing.length} of ${instances.length} failing`],
		detail: userLines(failing.find((i) => i.note)?.note ?? ""),
	}];
}

/**
 * @param {Quota} quota
 * @returns {Finding[]}
 */
export function quotaFindings(quota) {
	const subject = ["Quota of ", quota.path === "/" && selectedNamespace() ? "this namespace" : nodeLink(quota.path)];
	return nearLimit("quota " + quota.path, subject, Math.max(ratio(quota.nodes), ratio(quota.bytes)),
		`${usage(quota.nodes)} nodes and ${usage(quota.bytes, bytes)}. Delete nodes or raise the quota.`);
}

/**
 * @param {Namespace} namespace
 * @returns {Finding[]}
 */
export const limitFindings = ({name, sessions, watches}) => Object.entries({sessions, watches}).flatMap(([limit, resource]) =>
	nearLimit(`${limit} ${name}`, `Limit on ${limit} in ${name}`, ratio(resource),
		`${usage(resource)} ${limit}. An administrator can raise it with cox namespace set ${name} --${limit}.`));

/** @type {(key: string, subject: unknown, used: number, detail: string) => Finding[]} */
const nearLimit = (key, subject, used, detail) => (used < warningRatio ? [] : [{
	key, detail, severity: used >= 1 ? "critical" : "warning",
	what: [subject, used >= 1 ? " is used up" : ` is ${Math.floor(used * 100)}% used`],
}]);

/**
 * @param {Namespace[]} namespaces
 * @returns {HTMLElement | false} a table of those closest to a limit, or false if there are none
 */
export function namespaceTable(namespaces) {
	/** @param {Namespace} n */
	const fullness = (n) => Math.max(...[n.nodes, n.bytes, n.sessions, n.watches].map(ratio));
	const shown = namespaces.toSorted((a, b) => fullness(b) - fullness(a)).slice(0, namespacesShown);
	return shown.length > 0 && h("section", null,
		h("h2", null, "Namespace usage",
			namespaces.length > shown.length && h("span", {class: "muted count"}, `the ${shown.length} fullest of ${count(namespaces.length)}`)),
		table("Namespace usage", [["Namespace"], ...["Nodes", "Data", "Sessions", "Watches", "Write rate"].map((name) => [name, "number"])],
			shown.map((n) => ({key: n.name, cells: [
				h("a", {href: `?namespace=${n.name}#/`}, n.name), usage(n.nodes), usage(n.bytes, bytes), usage(n.sessions), usage(n.watches),
				n.write_rate ? `up to ${count(n.write_rate)}/s` : "unlimited"]}))));
}
