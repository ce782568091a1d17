// Who the user is, and how the page forgets what that user has seen: it loads itself again. That discards the screen
// and the memory of all tabs, so none of them has to. Only an unsaved edit is passed on, and held for its author.

import { call } from "/live/calls.js";
import { confirm } from "/live/confirm.js";
import { confirmDiscard, isChanged, replaceDraft } from "/live/draft.js";
import { navigate } from "/live/navigation.js";
import { setState, state } from "/live/state.js";
import { resumeWrite } from "/live/writes.js";

/**
 * @typedef {object} Held
 * @property {string} user The author, or "" if authentication was off.
 * @property {import("./draft.js").Draft} draft
 * @property {import("./writes.js").Write | null} write
 */

const never = new Promise(() => {});
let isRestarting = false;

/** Takes what restart has passed on. It must run before startNavigation, which erases that from the history. */
export function startSession() {
	setState(history.state?.passed);
	addEventListener("beforeunload", (event) => {
		const hasWork = isChanged(state.draft) || state.held || state.write?.outcome === "sending";
		if (hasWork && !isRestarting) event.preventDefault();
	});
}

/**
 * @param {string} name
 * @param {string} password
 */
export async function signIn(name, password) {
	setState({ user: "", token: "" });
	const { token } = await call("auth/authenticate", { name, password });
	setState({ user: name, token });
}

export async function signOut() {
	if (await confirmDiscard()) await restart();
}

/**
 * Loads the page again. Of the URL only the tab remains, because the rest may name keys and leases.
 * @param {{reason?: string, keepLogin?: boolean}} [options]
 * @returns {Promise<never>}
 */
export function restart({ reason = "", keepLogin = false } = {}) {
	if (isRestarting) return never; // a call without the token has failed meanwhile
	isRestarting = true;
	const { user, token, draft, write, route } = state;
	const held = isChanged(draft) ? { user, draft, write } : state.held;
	const passed = { restartReason: reason, held, ...(keepLogin && { user, token }) };
	// Unlike sessionStorage, the history's state cannot be turned off, and has space for the largest value.
	history.replaceState({ ...history.state, passed }, "", `${location.pathname}#tab=${route.tab}`);
	setState({ user: "", token: "" });
	document.body.hidden = true; // the server may be slow to send the page
	location.reload();
	return never;
}

/**
 * Returns a held edit to its author. Another user has to discard it, or is signed out again.
 * @param {(key: Uint8Array) => boolean} mayRead
 */
export async function claimHeld(mayRead) {
	if (!state.held) return;
	const { user, draft, write } = state.held;
	// An edit without an author reveals no more than its key does, and without authentication no key is secret.
	const isAuthor = user ? user === state.user || !state.user : !draft.key || mayRead(draft.key);
	if (isAuthor) {
		setState({ held: null });
		navigate(draft.hash, { replace: true });
		replaceDraft(draft);
		resumeWrite(write);
		return;
	}
	const author = user || "a user who may read its key";
	const isDiscarded = await confirm({
		title: "Discard the unsaved edit?",
		body: [`This tab holds an edit from the previous session. To keep it, sign in as ${author}.`],
		yes: "Discard",
		no: "Sign out",
	});
	if (!isDiscarded) await restart();
	setState({ held: null });
}
