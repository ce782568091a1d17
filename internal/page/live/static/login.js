// The sign-in form, and the signed-in user in the header.

import { encode } from "/live/bytes.js";
import { reconnect } from "/live/connection.js";
import { signIn, signOut } from "/live/session.js";
import { setState, state } from "/live/state.js";
import { keyLabel, update } from "/live/widgets.js";
import { $, text } from "/static/dom.js";

let failure = "";
let isSubmitting = false;

export function startLogin() {
	$("login").addEventListener("submit", submit);
	$("sign-out").addEventListener("click", signOut);
}

export function drawLogin() {
	const { user, connection, authState, restartReason, held } = state;
	const isSignedIn = Boolean(user) && authState.startsWith("true");
	$("sign-out").hidden = $("signed-in").hidden = !isSignedIn;
	update($("signed-in"), ...(isSignedIn ? ["Signed in as ", keyLabel(encode(user), 40)] : []));

	const wasHidden = $("login").hidden;
	const hadFocus = $("login").contains(document.activeElement);
	$("login").hidden = connection !== "login";
	const sentences = [
		failure || restartReason || "This cluster has authentication enabled.",
		location.protocol === "https:" && !restartReason && "A client certificate does not sign you in.",
		held && `Your unsaved edit is kept in this tab: sign in${held.user ? " as the same user" : ""} to continue it.`,
	];
	text($("why-login"), sentences.filter(Boolean).join(" "));
	if (wasHidden && !$("login").hidden) $("user").focus({ preventScroll: true });
	if (hadFocus && $("login").hidden) $(`tab-${state.route.tab}`).focus();
}

/** @param {SubmitEvent} event */
async function submit(event) {
	event.preventDefault();
	if (isSubmitting) return; // of two responses, the late one would decide who is signed in
	isSubmitting = true;
	try {
		await signIn($("user").value, $("password").value);
		failure = "";
	} catch (error) {
		const needsNoUser = error.link || /authentication is not enabled/.test(error.message);
		failure = needsNoUser ? "" : `Sign-in failed: ${error.message}.`;
	}
	isSubmitting = false;
	setState();
	if (failure) return $("password").select();
	$("password").value = "";
	reconnect();
}
