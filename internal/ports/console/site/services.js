import {get, ignoring, readRoots} from "./api.js";
import {h, none, patch, remark, table} from "./dom.js";
import {follow} from "./live.js";
import {namespacesNote} from "./namespace.js";
import {sessionLink} from "./sessions.js";
import {address, count, nameOf, parentOf, since, user, userLines} from "./text.js";

const healthFilters = {All: () => true, Failing: (s) => s.failing > 0, Passing: (s) => !s.failing && !s.unreadable};

const failing = (instance) => instance.health !== "passing";

// listServices reads a namespace's services, or those that a confined user's grants name.
export async function listServices(signal) {
	const all = await get("services", {query: {instances: true}, signal}).catch(ignoring("NoAuth"));
	if (all) return all;
	const services = [];
	for (const name of (await readRoots(signal)).filter((path) => parentOf(path) === "/services").map(nameOf)) {
		services.push({name, instances: (await get("services", {path: "/" + name, signal})).instances});
	}
	return {services, partial: true};
}

export function services(main, route, signal) {
	if (route.path !== "/") return service(main, route.path.slice(1), signal);
	const filter = h("input", {type: "search", placeholder: "Filter by name, address or tag", "aria-label": "Filter by name, address or tag"});
	const health = h("select", {"aria-label": "Filter by health"}, Object.keys(healthFilters).map((name) => h("option", null, name)));
	const list = h("div");
	main.append(h("div", {class: "title"}, h("h1", null, "Services"), health, filter), list,
		remark("Services outside /services are not listed."), namespacesNote("services"));
	patch(list, h("p", {class: "muted"}, "Reading…"));
	let found, error;
	const show = () => {
		const text = filter.value.toLowerCase();
		const matches = (s) => [s.name, ...s.instances.flatMap((i) => [i.id, i.address, ...(i.tags ?? [])])].join(" ").toLowerCase().includes(text);
		const some = (found?.services ?? []).map((s) => ({...s, failing: s.instances.filter(failing).length}))
			.filter(matches).filter(healthFilters[health.value]).sort((a, b) => b.failing - a.failing || (a.name < b.name ? -1 : 1));
		patch(list, error && h("p", {class: "error", role: "alert"}, error.message),
			some.length > 0 && table("Services", [["Service"], ["Health"], ["Tags"]], some.map(row)),
			found?.partial ? remark("Only the services that you may read are listed.") : found && !some.length && h("p", {class: "muted"}, found.services.length ? "No services match the filter." : "No services are registered below /services."));
	};
	filter.oninput = health.onchange = show;
	follow(signal, listServices, (data, problem) => {
		found = data;
		error = problem;
		show();
	});
}

function row({name, instances, failing, unreadable}) {
	const tags = [...new Set(instances.flatMap((i) => i.tags ?? []))].sort().join(", ");
	const health = failing ? h("span", {class: "bad"}, `${failing} of ${instances.length} failing`) : `${count(instances.length)} passing`;
	return {key: name, cells: [h("a", {href: address("services", "/" + name)}, user(name)), unreadable ? "not visible to you" : health, tags && user(tags)]};
}

// service shows the instances of one service, failing ones first.
function service(main, name, signal) {
	const view = h("div");
	main.append(h("p", null, h("a", {href: "#/services"}, "Services")), h("h1", null, user(name)), view);
	follow(signal, (signal) => get("services", {path: "/" + name, signal}), (data, error) => {
		const instances = data?.instances.sort((a, b) => failing(b) - failing(a));
		patch(view, error && h("p", {class: "error", role: "alert"}, error.message),
			instances?.length === 0 && h("p", {class: "muted"}, "No instances are registered."),
			instances?.length > 0 && table("Instances", [["Instance"], ["Health"], ["Address", "wide"], ["Tags"], ["Metadata", "wide"], ["Since", "number"], ["Session"]], instances.map((i) => ({
				key: i.id, cells: [user(i.id), failing(i) ? h("span", {class: "bad"}, i.health, i.note && [": ", userLines(i.note)]) : "passing",
					user(i.address, {class: "path"}), i.tags ? user(i.tags.join(", ")) : "",
					i.metadata ? Object.entries(i.metadata).map(([key, value]) => h("div", {class: "path"}, user(key), "=", user(value))) : "",
					i.since_ms ? since(i.since_ms) : none, i.session ? sessionLink(i.session) : "persistent"]}))));
	});
}
