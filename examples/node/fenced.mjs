// @ts-check
// A fenced lock and a leader election over HTTP.
import {readFileSync} from "node:fs";
import {setTimeout as sleep} from "node:timers/promises";
import {Rejected, Session} from "./session.mjs";

const usage = `node fenced.mjs lock  URLS NAME [NAMESPACE]    write NAME to /report under a lock
node fenced.mjs elect URLS NAME [NAMESPACE]    write NAME to /leader for as long as it leads

URLS lists HTTP ports, separated by commas: http://127.0.0.1:7184.
COX_TOKEN_FILE optionally names a token to log in with.`;

/** @type {(error: unknown) => boolean} */
const holdLost = (error) => error instanceof Rejected && ["HoldLost", "SessionExpired"].includes(error.code);

/** @type {(session: Session, name: string) => Promise<void>} */
async function lock(session, name) {
	const hold = await session.acquire("locks/report", name);
	await session.call("PUT", "nodes/report", {body: name, hold});
	console.log(`wrote /report with fence ${hold.fence}`); // external resources reject lower fences
	await session.call("DELETE", "locks/report", {hold});
	try {
		await session.call("PUT", "nodes/report", {body: "stale", hold});
	} catch (error) {
		if (!holdLost(error)) throw error;
		console.log("stale write rejected");
	}
}

/** @type {(session: Session, name: string) => Promise<void>} */
async function elect(session, name) {
	const hold = await session.acquire("elections/scheduler", name);
	console.log(`leading in term ${hold.term}`);
	try {
		for (;;) {
			await session.call("PUT", "nodes/leader", {body: name, hold});
			await sleep(1000, undefined, {signal: session.signal});
		}
	} catch (error) {
		if (!holdLost(error) && !session.signal.aborted) throw error;
		console.log("leadership lost");
	}
}

const [command, urls, name, namespace] = process.argv.slice(2);
const run = new Map([["lock", lock], ["elect", elect]]).get(command);
if (!run || !name) {
	console.error(usage);
	process.exit(2);
}
const tokenFile = process.env.COX_TOKEN_FILE;
const session = new Session({servers: urls.split(","), namespace, token: tokenFile && readFileSync(tokenFile, "utf8").trim()});
await session.open(name);
try {
	await run(session, name);
} finally {
	await session.close();
}
