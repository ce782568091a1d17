// Polls the members' status once per second. Its result also says whether the server responds, and wants a user.

import { followAccess, mayRead } from "/live/access.js";
import { Refusal, allowed, members } from "/live/calls.js";
import { claimHeld, restart } from "/live/session.js";
import { setState, state } from "/live/state.js";

const pauseMs = 1000;

let resume = () => {};

/** Ends the wait for a user. */
export const reconnect = () => resume();

export async function followConnection() {
	for (;;) {
		// A page that nobody sees costs the cluster nothing.
		if (document.hidden) await new Promise((done) => addEventListener("visibilitychange", done, { once: true }));
		await poll();
		await new Promise((done) => {
			resume = done;
			// No call is made without a user: each would be a rejection in the audit log.
			if (state.connection !== "login") setTimeout(done, pauseMs);
		});
	}
}

async function poll() {
	try {
		const isNew = state.connection !== "ok";
		const { states, authState } = await members();
		const respondedAt = Date.now();
		if (isNew) setState({ mayEdit: (await allowed()).edit }); // the server may have restarted with other flags
		await followAccess(authState);
		await claimHeld(mayRead);
		state.cluster.add(states, performance.now());
		setState({ connection: "ok", authState, respondedAt, ...(isNew && { connectedAt: respondedAt }) });
	} catch (error) {
		if (error.who || error.link) {
			// The next user of the page must not find what it has read so far.
			if (state.respondedAt) await restart({ reason: state.user && "Your session has ended." });
			setState({ connection: error.who ? "login" : "link" });
			return;
		}
		setState({ connection: "lost", connectionError: error instanceof Refusal ? error.message : "" });
	}
}
