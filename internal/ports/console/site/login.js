import {exchange, noteLogin} from "./api.js";
import {ask, failure, h, remark} from "./dom.js";
import {count} from "./text.js";
import {countUnsaved, forgetUnsaved} from "./unsaved.js";

let asking = false;

const field = (label, attributes) => h("label", null, label, h("input", {required: true, ...attributes}));

const unsavedDrafts = () => count(countUnsaved(), "unsaved draft");

// logIn asks for a user and a password, and calls then when the server has accepted them. The browser keeps a cookie that scripts
// cannot read.
export async function logIn(then) {
	if (asking) return;
	asking = true;
	const done = await ask({
		title: "Log in", action: "Log in", disposable: true,
		body: [field("User", {name: "user", autocomplete: "username", autofocus: true}),
			field("Password or token", {name: "password", type: "password", autocomplete: "current-password"}),
			countUnsaved() > 0 && remark(`Logging in as another user discards ${unsavedDrafts()}.`)],
		act: async (form) => {
			const {answer, text} = await exchange("login", {method: "POST", body: new URLSearchParams(form)});
			if (!answer.ok) throw new Error(text.trim());
		},
	});
	asking = false;
	if (done) {
		noteLogin();
		then();
	}
}

// hasLogin reports whether the user can log out. One who is identified by a certificate cannot.
export const hasLogin = async () => Boolean((await exchange("login")).text);

// forget removes all that the previous user has seen or typed.
export function forget() {
	forgetUnsaved();
	history.replaceState(null, "", location.pathname + location.hash); // the next user may have another namespace
	location.reload();
}

const logouts = new BroadcastChannel("logout");
logouts.onmessage = forget;

// logOut ends the login of all tabs, which share the cookie.
export async function logOut() {
	const end = async () => {
		await exchange("logout", {method: "POST"});
		logouts.postMessage(null);
		forget();
	};
	if (!countUnsaved()) return end().catch((error) => ask({title: "You are still logged in", body: failure(error), dismiss: "Close"}));
	await ask({title: "Log out?", body: h("p", null, `This logs out all tabs, and discards ${unsavedDrafts()}.`), action: "Log out", danger: true, act: end});
}
