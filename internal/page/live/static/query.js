// Reads from the server on behalf of the views. A view names what it needs each time it draws, and gets what is known.
// A result belongs to its input, and only the newest request may store one. So no view can show the result for another
// input, and no late response can replace a newer one.

import { setState, state } from "/live/state.js";

/**
 * @template T
 * @typedef {object} Query
 * @property {T} [value] Of the last request that has succeeded.
 * @property {number} readAt When that request began, in Unix milliseconds.
 * @property {Error & {denied?: boolean}} [error] Of the last request. If there is a value too, it may be stale.
 * @property {string} [progress] Of the request in flight.
 * @property {AbortController | null} running
 * @property {string} input
 * @property {Load<T>} load
 * @property {Options} options
 * @property {unknown} version Of the last request, like authState.
 * @property {string} authState
 * @property {number} due
 * @property {boolean} isUsed
 */

/**
 * @template T
 * @typedef {(request: {signal: AbortSignal, previous?: T, report: (progress: string) => void}) => Promise<T>} Load
 */

/**
 * @typedef {object} Options
 * @property {number} [restMs] The least time between two requests.
 * @property {number} [restFactor] A query rests for this many times as long as its last request took, which bounds the
 *   load of an open page.
 * @property {unknown} [version] If set, a request that has succeeded is repeated only after this has changed.
 * @property {boolean} [isPublic] The request needs no user.
 */

/** Requests in flight in mapConcurrently. A browser has six connections per server, and the status needs one. */
const concurrencyMax = 4;
/** A request that fails slowly must not stop its view for minutes. */
const retryMsMax = 5000;

/**
 * Returns what is known, and starts a request if one is due.
 * @template T
 * @param {string} name
 * @param {unknown} input All that selects the result, as JSON values. A change discards the result.
 * @param {Load<T>} load
 * @param {Options} [options]
 * @returns {Query<T>}
 */
export function query(name, input, load, options = {}) {
	const id = JSON.stringify(input);
	let q = state.queries.get(name);
	if (q?.input !== id) {
		q?.running?.abort();
		q = { input: id, readAt: 0, due: 0, running: null };
		state.queries.set(name, q);
	}
	Object.assign(q, { load, options, isUsed: true });
	if (isDue(q)) run(q, load);
	return q;
}

/**
 * Repeats a query now. Its value stays until the response arrives.
 * @param {string} name
 * @param {Load<any>} [load] Replaces the usual one for this request.
 */
export function reload(name, load) {
	const q = state.queries.get(name);
	if (q) run(q, load ?? q.load);
	setState();
}

/** Ends the queries that no view has named since the last call. A view that returns must not find old results. */
export function dropUnusedQueries() {
	for (const [name, q] of state.queries) {
		if (!q.isUsed) {
			q.running?.abort();
			state.queries.delete(name);
		}
		q.isUsed = false;
	}
}

/** @param {Query<unknown>} q */
function isDue(q) {
	const { version, isPublic } = q.options;
	if (q.running || document.hidden || performance.now() < q.due) return false;
	if (state.connection !== "ok" && !isPublic) return false;
	if (q.error?.denied) return q.authState !== state.authState; // each rejection is a line in the audit log
	return Boolean(q.error) || version === undefined || version !== q.version;
}

/**
 * @template T
 * @param {Query<T>} q
 * @param {Load<T>} load
 */
async function run(q, load) {
	q.running?.abort();
	Object.assign(q, { running: new AbortController(), version: q.options.version, authState: state.authState });
	const { signal } = q.running;
	const [readAt, began] = [Date.now(), performance.now()];
	const store = (fields) => {
		if (signal.aborted) return;
		Object.assign(q, fields);
		setState();
	};
	try {
		const value = await load({ signal, previous: q.value, report: (progress) => store({ progress }) });
		store({ value, readAt, error: undefined });
	} catch (error) {
		store(error.denied ? { error, value: undefined } : { error });
	}
	const { restMs = 500, restFactor = 10 } = q.options;
	const costMs = Math.min(restFactor * (performance.now() - began), q.error ? retryMsMax : Infinity);
	store({ running: null, progress: undefined, due: performance.now() + Math.max(restMs, costMs) });
}

/**
 * @template T, R
 * @param {T[]} items
 * @param {AbortSignal} signal
 * @param {(item: T) => Promise<R>} request
 * @returns {Promise<R[]>}
 */
export async function mapConcurrently(items, signal, request) {
	const results = [];
	const queue = items.entries();
	const work = async () => {
		for (const [i, item] of queue) {
			signal.throwIfAborted();
			results[i] = await request(item);
		}
	};
	await Promise.all(Array.from({ length: concurrencyMax }, work));
	return results;
}
