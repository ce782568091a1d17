// Keeps the route and the URL equal. Every change of the route passes through here, whether it comes from a button, a
// link, Back or the address bar. So this is the only place that has to protect the draft.

import { confirmDiscard, followRoute, isChanged, survives } from "/live/draft.js";
import { parseRoute } from "/live/links.js";
import { takeSecret } from "/live/secret.js";
import { setState, state } from "/live/state.js";

// Entries of the browser's history are numbered, because hashchange does not say how far Back or Forward has moved.
let position = history.state?.position ?? 0; // the browser's entry
let shownPosition = position; // the route's entry
let isAsking = false;

export function startNavigation() {
	addEventListener("hashchange", onHashChange);
	takeSecret();
	history.replaceState({ position }, "");
	showURL();
}

/**
 * @param {string} hash
 * @param {{replace?: boolean}} [options] With replace, the browser's history gets no further entry.
 */
export async function navigate(hash, { replace = false } = {}) {
	if (isAsking || hash === state.route.hash) return;
	if (losesEdit(hash) && !(await ask())) return;
	if (!replace) position++;
	history[replace ? "replaceState" : "pushState"]({ position }, "", hash);
	showURL();
}

async function onHashChange() {
	position = history.state?.position ?? position + 1;
	takeSecret();
	history.replaceState({ position }, "");
	if (isAsking) return; // the response applies to the entry that is current by then
	if (!losesEdit(location.hash) || (await ask())) showURL();
}

/** @param {string} hash */
const losesEdit = (hash) => isChanged(state.draft) && !survives(state.draft, parseRoute(hash));

/** Reports whether the draft is discarded. If it is not, the browser returns to the route's entry. */
async function ask() {
	isAsking = true;
	const isDiscarded = await confirmDiscard();
	isAsking = false;
	if (!isDiscarded && position !== shownPosition) history.go(shownPosition - position);
	return isDiscarded;
}

function showURL() {
	shownPosition = position;
	setState({ route: parseRoute(location.hash) });
	followRoute();
}
