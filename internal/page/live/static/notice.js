// What the user must know of an edit: the outcome of its write, and that a draft waits on another tab.

import { same } from "/live/bytes.js";
import { isChanged, keyOf } from "/live/draft.js";
import { state } from "/live/state.js";
import { keyLabel, update } from "/live/widgets.js";
import { dismissWrite, isUndecided } from "/live/writes.js";
import { $, element } from "/static/dom.js";

const tooLargeAdvice = " Shorten the value, or raise the server's --max-request-bytes, which is 1.5 MiB by default.";

/** Draws what the open key cannot show, above all tabs. */
export function drawNotice() {
	const { draft, write, route } = state;
	const lines = [];
	if (isChanged(draft) && route.tab !== "keys") {
		const subject = draft.key ? ["Your edit of ", keyLabel(draft.key)] : ["Your new key"];
		const link = element("a", { href: draft.hash }, "Return to it");
		lines.push(element("p", { class: "caution" }, ...subject, " is still open. ", link));
	}
	if (write && !isWriteOfOpenKey()) {
		const isDecided = write.outcome !== "sending" && !isUndecided(write);
		const dismiss = isDecided ? element("button", { class: "minor", click: dismissWrite }, "Dismiss") : null;
		lines.push(element("p", {}, keyLabel(write.key), ": ", outcome(write), " ", dismiss));
	}
	update($("notice"), ...lines);
}

/** Reports whether the latest write belongs to the key or the form that is on the screen. */
export function isWriteOfOpenKey() {
	const { draft, write, route } = state;
	if (!write || route.tab !== "keys") return false;
	const key = draft ? keyOf(draft) : route.place.key;
	return Boolean(key) && same(key, write.key);
}

/** @param {import("./writes.js").Write} write */
export function outcome({ outcome, value, base, revision, error }) {
	const [done, noun] = value ? ["saved", "save"] : ["deleted", "deletion"];
	const cause = error ? ` (${error})` : "";
	const words = {
		sending: value ? "Saving …" : "Deleting …",
		applied: value ? `Saved as revision ${revision}.` : "The key was deleted.",
		rejected: `Not ${done}: ${error}.${/too large/.test(error) ? tooLargeAdvice : ""}`,
		conflict: `Not ${done}: ${base ? `the key has changed since revision ${base}` : "this key already exists"}.`,
		pending: `The ${noun} was not confirmed${cause}, and the key is unchanged so far. It is safe to try again.`,
		unknown: `The outcome of the ${noun} is unknown${cause}. The console keeps checking. It is safe to try again.`,
		compacted: `The outcome of the ${noun} is unknown, because the key's history was compacted. Check its value.`,
	};
	const styles = { sending: "facts", applied: "good", rejected: "wrong", conflict: "wrong" };
	return element("span", { class: styles[outcome] ?? "caution" }, words[outcome]);
}
