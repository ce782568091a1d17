// The console's state. Views keep no copy of it: they draw all of it again after each change, and once per second.
//
// One module changes each field, always through setState:
//
//	navigation.js  route
//	session.js     user, token, restartReason, held
//	access.js      access
//	connection.js  connection, cluster, authState, mayEdit and their details
//	draft.js       draft
//	writes.js      write, writtenRevision
//	query.js       queries, which are all other requests in flight and their results

import { Cluster } from "/live/cluster.js";
import { parseRoute } from "/live/links.js";

export const state = {
	/** @type {import("./links.js").Route} What is shown. The URL differs only while the user is asked about a draft. */
	route: parseRoute(""),

	/** The signed-in user, or "". */
	user: "",
	token: "",
	/** Why the page has loaded itself again, or "". */
	restartReason: "",
	/** @type {import("./session.js").Held | null} The edit of a session that has ended. No view may show its text. */
	held: null,
	/** @type {import("./access.js").Access | null} Null until the first response. */
	access: null,

	/** @type {"connecting" | "ok" | "lost" | "login" | "link"} The last two wait for a user or a secret. */
	connection: "connecting",
	/** Why the server rejects the status request, if the connection is lost. */
	connectionError: "",
	/** When the connection last became "ok", and when the last status arrived. Both are Unix milliseconds. */
	connectedAt: 0,
	respondedAt: 0,
	cluster: new Cluster(),
	/** Changes with every change of users, roles or permissions. It starts with "true" if authentication is on. */
	authState: "",
	/** The server has --page edit. */
	mayEdit: false,

	/** @type {import("./draft.js").Draft | null} */
	draft: null,
	/** @type {import("./writes.js").Write | null} The latest one. */
	write: null,
	/** The store's revision when the latest write was decided. A key that was read before that is outdated. */
	writtenRevision: 0,

	/** @type {Map<string, import("./query.js").Query<any>>} */
	queries: new Map(),
};

let render = () => {};
let isScheduled = false;

/** @param {() => void} draw Draws the whole page. */
export function renderWith(draw) {
	render = draw;
}

/**
 * Changes fields, and draws the page before the browser handles another event.
 * @param {Partial<typeof state>} [fields]
 */
export function setState(fields) {
	Object.assign(state, fields);
	if (isScheduled) return;
	isScheduled = true;
	queueMicrotask(() => {
		isScheduled = false;
		render();
	});
}
