import {latestZxid} from "./api.js";
import {scoped} from "./namespace.js";

const retryMS = 5000, addressMax = 6000; // characters of a URL that every server takes

// Changes tells a page which of the nodes that it shows have changed. It uses one event stream for all of them, because a browser has few
// connections for all its tabs.
export class Changes {
	#notify;
	#paths = [];
	#since; // the transaction up to which all changes were notified
	#stream;
	#timer;

	constructor(signal, notify) {
		this.#notify = notify;
		this.#since = latestZxid();
		signal.addEventListener("abort", () => {
			clearTimeout(this.#timer);
			this.#stream?.close();
		});
	}

	// follow replaces the nodes that are followed. The first ones are the most important: not all may have room.
	follow(paths) {
		let room = addressMax;
		const some = paths.filter((path) => (room -= encodeURIComponent(path).length + 3) > 0);
		if (some.join("\n") === this.#paths.join("\n")) return;
		this.#paths = some;
		clearTimeout(this.#timer);
		this.#timer = setTimeout(() => this.#open(), 100);
	}

	#open() {
		this.#stream?.close();
		const query = new URLSearchParams({paths: this.#paths.join("\n")});
		this.#since ??= latestZxid();
		if (this.#since) query.set("since", this.#since);
		const stream = this.#stream = new EventSource("../v1/changes" + scoped(Object.fromEntries(query)));
		stream.onmessage = (event) => {
			this.#since = event.lastEventId;
			const changed = JSON.parse(event.data).changed;
			if (changed.length) this.#notify(changed);
		};
		stream.onerror = () => {
			if (stream.readyState === EventSource.CLOSED) this.#timer = setTimeout(() => this.#open(), retryMS);
		};
	}
}
