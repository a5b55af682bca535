// @ts-check
// Holds the lock argv[2], and waits for the lock argv[3] once its input ends.
import {text} from "node:stream/consumers";
import {Client, HoldLostError} from "coxswain";

const [first, second] = process.argv.slice(2);
const client = new Client({name: "typescript"});
await client.lock(first, async () => {
	console.log("holding");
	await text(process.stdin);
	try {
		await client.lock(second, async () => console.log("acquired"));
	} catch (error) {
		if (!(error instanceof HoldLostError)) throw error;
		console.log("cancelled");
	}
});
await client.close();
