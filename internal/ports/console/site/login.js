import {exchange, noteLogin} from "./api.js";
import {ask, h} from "./dom.js";

let asking = false;

const field = (label, attributes) => h("label", null, label, h("input", {required: true, ...attributes}));

// logIn asks for a user and a password, and calls then when the server has accepted them. The browser keeps a sealed cookie that scripts
// cannot read.
export async function logIn(then) {
	if (asking) return;
	asking = true;
	const done = await ask({
		title: "Log in", action: "Log in",
		body: [field("User", {name: "user", autocomplete: "username", autofocus: true}),
			field("Password or token", {name: "password", type: "password", autocomplete: "current-password"})],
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

export async function logOut() {
	await fetch("logout", {method: "POST"});
	history.replaceState(null, "", location.pathname + location.hash); // the next user may have another namespace
	location.reload(); // nothing of what was shown stays
}
