// The draft: a value or a new key that the user is typing. It ends only when it is saved, when it is unchanged, or when
// the user agrees to discard it.

import { same } from "/live/bytes.js";
import { confirm } from "/live/confirm.js";
import { setState, state } from "/live/state.js";
import { toBytes, toTyped } from "/live/typed.js";
import { keyLabel } from "/live/widgets.js";

/**
 * @typedef {import("./typed.js").Typed} Typed
 *
 * @typedef {object} Draft
 * @property {string} id Stays the same while the user types.
 * @property {Uint8Array | null} key Null for a new key.
 * @property {Typed} name Of a new key.
 * @property {Typed} value
 * @property {number} base The mod revision that a save may replace. It is 0 if the key must not exist.
 * @property {{name: Typed, value: Typed} | null} initial What is not worth a question.
 * @property {string} hash The last route that showed the draft.
 */

/**
 * @param {Uint8Array | null} key
 * @param {number} base
 * @param {Uint8Array} value
 */
export function startDraft(key, base, value) {
	const { place, hash } = state.route;
	const initial = { name: toTyped(place.prefix, "key"), value: toTyped(value, "value") };
	setState({ draft: { id: String(Math.random()), key, base, ...initial, initial, hash } });
}

/** @param {Partial<Draft>} fields */
export const changeDraft = (fields) => setState({ draft: { ...state.draft, ...fields } });

/** @param {Draft | null} draft Null once the draft is saved. */
export const replaceDraft = (draft) => setState({ draft });

/** @param {Draft} draft Returns the key that a save would write, unless its name is invalid. */
export const keyOf = (draft) => draft.key ?? toBytes(draft.name).bytes;

/** @param {Draft | null} draft */
export function isChanged(draft) {
	if (!draft) return false;
	const differs = (a, b) => a.text !== b?.text || a.encoding !== b?.encoding;
	return differs(draft.name, draft.initial?.name) || differs(draft.value, draft.initial?.value);
}

/**
 * Reports whether a route keeps a draft. Other tabs do: a user whose save fails needs the overview.
 * @param {Draft} draft
 * @param {import("./links.js").Route} route
 */
export function survives(draft, { tab, place }) {
	if (tab !== "keys") return true;
	return draft.key ? Boolean(place.key) && same(place.key, draft.key) : place.isNew;
}

/** Ends a draft that the route does not keep, and starts one if the route is the form for a new key. */
export function followRoute() {
	const { route } = state;
	if (state.draft && !survives(state.draft, route)) replaceDraft(null);
	if (route.tab !== "keys") return;
	if (state.draft) changeDraft({ hash: route.hash });
	else if (route.place.isNew) startDraft(null, 0, new Uint8Array(0));
}

/** Discards the draft, unless it has changes that the user wants to keep. It reports whether the draft is gone. */
export async function confirmDiscard() {
	const { draft, write } = state;
	if (isChanged(draft)) {
		const isOpen = ["sending", "unknown", "pending"].includes(write?.outcome);
		const status = isOpen ? " may not be saved. Discarding it does not undo a save." : " is not saved.";
		const isConfirmed = await confirm({
			title: "Discard your edit?",
			body: draft.key ? ["Your edit of ", keyLabel(draft.key), status] : ["The new key", status],
			yes: "Discard",
			no: "Keep editing",
		});
		if (!isConfirmed) return false;
	}
	replaceDraft(null);
	return true;
}
