// Puts and deletes keys, and finds out what became of a request whose response was lost.
//
// Each request is a transaction on the key's mod revision, so at most one of several attempts is applied. That one is
// then the key's first change after the attempts began. Example: a save on revision 7 gets no response, and the key is
// now at revision 12. If the change that follows 7 has the value that was sent, the save was applied, and another
// client wrote afterwards.

import { same } from "/live/bytes.js";
import { change, firstChange, range } from "/live/calls.js";
import { changeDraft, keyOf, replaceDraft } from "/live/draft.js";
import { keyLink, placeLink } from "/live/links.js";
import { navigate } from "/live/navigation.js";
import { query, reload } from "/live/query.js";
import { setState, state } from "/live/state.js";
import { toBytes } from "/live/typed.js";

/**
 * @typedef {Uint8Array | null} Value Null stands for a deletion.
 *
 * @typedef {object} Write
 * @property {Uint8Array} key
 * @property {number} base The mod revision that it may replace, or 0 if the key must not exist.
 * @property {Value} value Of the latest attempt or, once it is applied, of the attempt that was.
 * @property {Value[]} sent The attempts that may have been applied, or may still be.
 * @property {number} checked The store's revision up to which none of them was applied.
 * @property {Outcome} outcome
 * @property {number} [revision] At which it was applied.
 * @property {string} [error]
 *
 * @typedef {"sending" | "applied" | "rejected" | "conflict" | "pending" | "unknown" | "compacted"} Outcome
 *   pending: the key is unchanged so far. unknown: the key could not be read. compacted: the key has changed, and the
 *   history that would tell by whom is gone.
 */

/** @param {Write | null} w Reports whether an attempt may still turn out to be applied. */
export const isUndecided = (w) => Boolean(w?.sent.length) && !["applied", "conflict", "compacted"].includes(w.outcome);

/**
 * @param {Uint8Array} key
 * @param {number} base
 * @param {Value} value
 */
export async function write(key, base, value) {
	const earlier = state.write;
	if (earlier?.outcome === "sending") return;
	const isRetry = isUndecided(earlier) && same(earlier.key, key) && earlier.base === base;
	const { sent, checked } = isRetry ? earlier : { sent: [], checked: 0 };
	setState({ write: { key, base, value, sent, checked, outcome: "sending" } });
	const result = await send(state.write);
	finish(result);
	if (result.outcome === "applied" && !sameValue(result.value, value)) {
		await write(key, result.value ? result.revision : 0, value); // an earlier attempt was applied
	}
}

/** Keeps checking an undecided write. Call it whenever the page is drawn. */
export function followWrite() {
	const w = state.write;
	if (!isUndecided(w) || w.outcome === "sending") return;
	const check = async () => {
		const found = await look(w);
		if (state.write !== w) return;
		finish(found.outcome === "pending" && w.outcome === "rejected" ? { ...found, outcome: "rejected" } : found);
	};
	query("write", null, check, { restMs: 1000, restFactor: 0, version: state.cluster.asked?.revision });
}

/** @param {Write | null} w From before the page loaded itself again. */
export function resumeWrite(w) {
	if (isUndecided(w)) setState({ write: { ...w, outcome: "unknown" } });
}

/** Forgets the outcome of a write once the user has moved on. */
export function dismissWrite() {
	const w = state.write;
	if (w && w.outcome !== "sending" && !isUndecided(w)) setState({ write: null });
}

/**
 * @param {Write} w
 * @returns {Promise<Write>}
 */
async function send(w) {
	let before;
	try {
		before = await look(w);
	} catch (error) {
		return { ...w, outcome: w.sent.length ? "unknown" : "rejected", error: error.message };
	}
	if (before.outcome !== "pending") return before;
	const attempt = { ...before, sent: [...before.sent, w.value], outcome: "sending" };
	setState({ write: attempt });
	let failure;
	try {
		const revision = await change(w.key, w.base, w.value);
		if (revision) return { ...attempt, outcome: "applied", revision, checked: revision };
	} catch (error) {
		failure = error;
	}
	// Even a failed comparison proves nothing: a browser or a proxy may have sent the request twice.
	const after = await look(attempt).catch(() => ({ ...attempt, outcome: "unknown" }));
	if (failure?.isRejection && isUndecided(after)) return { ...before, outcome: "rejected", error: failure.message };
	return { ...after, error: failure?.message };
}

/**
 * Reads the key linearizably, and decides what became of the attempts.
 * @param {Write} w
 * @returns {Promise<Write>}
 */
async function look(w) {
	const { kvs, revision: checked } = await range(w.key, undefined, { serializable: false });
	const [current] = kvs;
	const isUnchanged = (current?.revision ?? 0) === w.base;
	const result = (outcome, applied) => ({ ...w, checked, outcome, ...applied });
	// A missing key may have been created and deleted, so only its history tells.
	if (!w.sent.length || (isUnchanged && current)) return result(isUnchanged ? "pending" : "conflict");
	const first = await firstChange(w.key, w.checked + 1, checked);
	const now = current ?? { value: null, revision: checked };
	const candidates = first?.compacted && !isUnchanged ? [now] : [first, !w.base && current];
	const own = candidates.find((c) => c?.revision && w.sent.some((value) => sameValue(value, c.value)));
	if (own) return result("applied", { value: own.value, revision: own.revision });
	if (first?.compacted) return result("compacted");
	return result(isUnchanged ? "pending" : "conflict");
}

/** @type {(a: Value, b: Value) => boolean} */
const sameValue = (a, b) => (a && b ? same(a, b) : a === b);

/** @param {Write} w */
function finish(w) {
	setState({ write: w });
	if (isUndecided(w) || w.outcome === "rejected") return;
	setState({ writtenRevision: w.checked });
	reload("keys");
	const { draft, route } = state;
	const key = draft && keyOf(draft);
	if (w.outcome !== "applied" || !key || !same(key, w.key)) return;
	// What the user has typed since the applied attempt is still unsaved.
	if (w.value && sameValue(toBytes(draft.value).bytes, w.value)) replaceDraft(null);
	else changeDraft({ key, base: w.value ? w.revision : 0, initial: null, hash: keyLink(key) });
	if (route.tab !== "keys") return;
	navigate(draft.key ? placeLink({ ...route.place, revision: 0, compare: 0 }) : keyLink(key), { replace: true });
}
