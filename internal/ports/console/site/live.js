// @ts-check
// Keeps pages current, and says so when they are not. Pages poll instead of holding a stream,
// because a browser has only six connections to a server for all its tabs.

const pauseMinMS = 1000;
export const pauseUsualMaxMS = 2500;
const pausePerLoad = 4; // so that a view keeps the server busy for at most a fifth of the time
const silenceMS = 3500; // without any response, after which the server counts as silent
const overdueMS = 6000; // since a view was last loaded

const notices = {
	silent: "This server is not responding. The data shown may be out of date.",
	isolated: "This server has no quorum. The data shown may be out of date.",
	behind: "Refreshing. The data shown may be out of date.",
	current: "",
};

/**
 * @typedef {Error & {status?: number, code?: string}} Problem
 * @typedef {{shownAt: number, wake?: () => void}} View
 */

/** @type {Set<View>} */
const views = new Set();
/** @type {keyof typeof notices} */
let state = "current";
let silent = false, quorum = true;
let quietSince = Date.now(); // performance.now may stop while the machine sleeps
let generation = 0; // of refresh calls
let reads = new AbortController();

/** Tells whether the page is current. A "freshness" event on the window reports each change. */
export const freshness = () => state;

/** Returns a signal that aborts when the server is found silent, which frees the connections. */
export const untilSilent = () => reads.signal;

/** @param {boolean} responded whether a request reached the server */
export function noteContact(responded) {
	silent = !responded;
	quietSince = Date.now();
	update();
}

/** @param {boolean} present whether the server is in contact with a quorum */
export function noteQuorum(present) {
	quorum = present;
	update();
}

/** Reloads all views now, and discards the loads that are under way. */
export function refresh() {
	generation++;
	for (const view of views) view.wake?.();
}

function update() {
	const before = state;
	if (silent || !quorum) {
		state = silent ? "silent" : "isolated";
	} else {
		if (before === "silent" || before === "isolated") {
			for (const view of views) view.shownAt = 0;
			refresh();
		}
		state = [...views].some((view) => Date.now() - view.shownAt > overdueMS) ? "behind" : "current";
	}
	if (state === before) return;
	document.body.dataset.freshness = state;
	/** @type {HTMLElement} */ (document.getElementById("stale")).textContent = notices[state];
	dispatchEvent(new Event("freshness"));
}

setInterval(() => {
	if (!document.hidden && Date.now() - quietSince > silenceMS) {
		reads.abort();
		reads = new AbortController();
		noteContact(false);
	}
	update();
}, 250);

document.addEventListener("visibilitychange", () => {
	if (document.hidden) return;
	quietSince = Date.now();
	update();
	refresh();
});

/**
 * Loads and shows a view until signal aborts, except while the tab is hidden. If the server does not
 * respond, the view keeps what it shows, under a notice. Other errors replace the data.
 * @template T
 * @param {AbortSignal} signal
 * @param {(signal: AbortSignal) => Promise<T>} load
 * @param {(data: T | undefined, error?: Problem) => void} show
 * @param {number} pauseMaxMS for views that report outages, which are slow without being expensive
 */
export async function follow(signal, load, show, pauseMaxMS = Infinity) {
	/** @type {View} */
	const view = {shownAt: 0};
	signal.addEventListener("abort", () => views.delete(view));
	let previousMS = 0;
	while (!signal.aborted) {
		const start = performance.now(), began = generation;
		let data, error;
		try {
			data = await load(signal);
		} catch (problem) {
			error = /** @type {Problem} */ (problem);
		}
		if (signal.aborted || began !== generation) continue;
		if (error?.status !== 0 || !views.has(view)) {
			show(data, error);
			view.shownAt = Date.now();
			if (!signal.aborted) views.add(view);
			update();
		}
		const tookMS = performance.now() - start;
		const usualMS = error ? pauseUsualMaxMS : Math.min(pauseUsualMaxMS, 10 * tookMS);
		const costMS = Math.min(tookMS, previousMS); // a single slow load may have been a stall
		const pauseMS = Math.min(pauseMaxMS, Math.max(pauseMinMS, usualMS, pausePerLoad * costMS));
		previousMS = tookMS;
		await new Promise((resolve) => {
			view.wake = () => resolve(undefined);
			setTimeout(() => document.hidden || resolve(undefined), pauseMS);
		});
	}
}
