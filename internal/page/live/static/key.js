// The panel of the open key: its revisions, and its value, a comparison or the editor.

import { mayWrite } from "/live/access.js";
import { asText, show, size } from "/live/bytes.js";
import { compare } from "/live/compare.js";
import { confirm } from "/live/confirm.js";
import { startDraft } from "/live/draft.js";
import { drawEditor } from "/live/editor.js";
import { complete, neverSeen, readHistory, readOlder, readVersion } from "/live/history.js";
import { leaseLink, placeLink } from "/live/links.js";
import { navigate } from "/live/navigation.js";
import { isWriteOfOpenKey, outcome } from "/live/notice.js";
import { query, reload } from "/live/query.js";
import { state } from "/live/state.js";
import { toTyped } from "/live/typed.js";
import { valueView } from "/live/value.js";
import { copyButton, drawOnce, failure, keyLabel, plural, update } from "/live/widgets.js";
import { dismissWrite, write } from "/live/writes.js";
import { $, element, tell } from "/static/dom.js";

/**
 * @typedef {import("./history.js").History} History
 * @typedef {import("./history.js").Version} Version
 * @typedef {{shown: Version | null, other?: Version | null}} Versions Null if the revision was compacted.
 */

const headingBytesMax = 2000;
/** A larger binary value would be too slow to edit as escapes. */
const binaryBytesMax = 64 << 10;

const parts = {
	heading: element("header"),
	facts: element("p", { class: "facts" }),
	problem: element("p", { class: "wrong", role: "alert" }),
	history: element("section", { class: "history", "aria-label": "History" }),
	age: element("p", { class: "caution" }),
	content: element("div", { class: "content" }),
	editor: element("div"),
	tools: element("div", { class: "tools" }),
	outcome: element("p", { id: "outcome", role: "status" }),
};

/** The panel had the focus in a control that is gone. The next Edit button gets it. */
let isFocusOwed = false;

export const keyPanel = () =>
	element("article", { id: "key", class: "detail", tabindex: "-1", hidden: true }, ...Object.values(parts));

export const closeKey = () => go({ key: null, isNew: false });

/** @param {Partial<import("./links.js").Place>} fields */
const go = (fields) => navigate(placeLink({ ...state.route.place, ...fields }));

export function drawKey() {
	const { key, isNew } = state.route.place;
	const hadFocus = $("key").contains(document.activeElement);
	$("key").hidden = !key && !isNew;
	drawOnce(parts.heading, [key && show(key), isNew], () => heading(key));
	const read = key ? readKey(key) : {};
	drawEditor(parts.editor, read.current);
	drawVersion(key, read);
	const hasNewerText = state.write?.outcome === "applied" && state.draft;
	const unsaved = hasNewerText && element("span", { class: "caution" }, " The text above is not saved.");
	update(parts.outcome, ...(isWriteOfOpenKey() ? [outcome(state.write), unsaved] : []));
	keepFocus(hadFocus);
}

/** @param {boolean} hadFocus */
function keepFocus(hadFocus) {
	if (hadFocus && !$("key").contains(document.activeElement)) {
		$("key").focus({ preventScroll: true });
		isFocusOwed = true;
	}
	isFocusOwed &&= document.activeElement === $("key");
	if (isFocusOwed) parts.tools.querySelector("button")?.focus({ preventScroll: true });
}

/**
 * @param {Uint8Array} key
 * @returns {{history?: History, versions?: Versions, current?: Version, problem: string}}
 */
function readKey(key) {
	const { writtenRevision, cluster, draft, route } = state;
	const id = [show(key), writtenRevision];
	const loadHistory = async ({ previous, signal }) => {
		const fresh = await readHistory(key, previous, writtenRevision);
		const [newest] = fresh.versions;
		const hasChanged = previous && previous.versions[0].revision !== newest.revision;
		if (hasChanged && !signal.aborted) tell(newest.gone ? "The key was deleted." : "The key has changed.");
		return fresh;
	};
	const history = query("history", id, loadHistory, { version: cluster.asked?.revision, restFactor: 2 });
	if (!history.value) return { problem: describeFailure(history) };

	const { versions: listed, revision: atLeast } = history.value;
	const { revision, compare } = draft ? { revision: 0, compare: 0 } : route.place;
	const loadVersions = async () => ({
		shown: await readVersion(key, revision, listed, atLeast),
		other: compare ? await readVersion(key, compare, listed, atLeast) : undefined,
	});
	const options = { version: revision || listed[0].revision, restMs: 200, restFactor: 2 };
	const versions = query("versions", [...id, revision, compare], loadVersions, options);
	return {
		history: history.value,
		versions: versions.value,
		current: revision ? undefined : versions.value?.shown,
		problem: describeFailure(history) || describeFailure(versions),
	};
}

/** @param {import("./query.js").Query<unknown>} q */
function describeFailure(q) {
	if (q.error?.denied) return "You may not read this key.";
	if (/future revision/.test(q.error?.message)) return "This member does not have that revision. Select another one.";
	return failure(q, "read the key");
}

/** @param {Uint8Array | null} key */
function heading(key) {
	if (!key) return state.route.place.isNew ? [element("h2", {}, "New key")] : [];
	const { text, encoding } = toTyped(key, "key");
	return [
		element("h2", {}, keyLabel(key, headingBytesMax)),
		copyButton(encoding === "text" ? "Copy key" : "Copy key with escapes", () => text),
		element("button", { click: closeKey, "data-name": "close", "aria-label": "Close this key" }, "Close"),
	];
}

/**
 * @param {Uint8Array | null} key
 * @param {Partial<ReturnType<typeof readKey>>} read
 */
function drawVersion(key, { history, versions, problem }) {
	const isViewing = Boolean(key) && !state.draft;
	const isRead = isViewing && Boolean(versions);
	const { shown, other } = isRead ? versions : {};
	update(parts.problem, problem);
	update(parts.facts, ...(isRead ? facts(history, shown) : [isViewing && !problem && "Loading …"]));
	update(parts.history, ...(isViewing && history && !neverSeen(history) ? revisions(history, shown) : []));
	const isCurrent = isRead && (!state.route.place.revision || shown?.revision === history.versions[0].revision);
	const current = element("a", { href: placeLink({ ...state.route.place, revision: 0, compare: 0 }) }, "Show it");
	update(parts.age, ...(isRead && !isCurrent ? ["This is not the key's current state. ", current] : []));
	drawOnce(parts.content, [shown, other], () => (isRead ? content(key, shown, other) : []));
	const isWriting = state.write?.outcome === "sending"; // a second write would be ignored, even after its confirmation
	const isComparing = other !== undefined && other?.revision !== shown?.revision;
	const isEditable = isCurrent && !isComparing && state.mayEdit && !isWriting;
	update(parts.tools, ...(isEditable ? tools(key, history, shown) : []));
}

/**
 * @param {History} history
 * @param {Version | null} version
 */
function facts(history, version) {
	if (!version) return [];
	if (!version.gone) {
		const { value, revision, created, lease } = version;
		const numbers = `revision ${revision} · version ${version.version} · create revision ${created}`;
		const all = `${size(value.length)} · ${numbers}`;
		return lease ? [all, " · lease ", element("a", { href: leaseLink(lease) }, lease)] : [all];
	}
	const { revision } = state.route.place;
	if (revision && version.orBefore) return [`The key did not exist at revision ${revision}.`];
	if (neverSeen(history)) return [`There is no such key.${history.end === complete ? "" : ` ${history.end}`}`];
	const deletion = !revision && history.versions[0].gone ? history.versions[0] : version;
	return [`Deleted at revision ${deletion.revision}${deletion.orBefore ? " or before" : ""}.`];
}

/**
 * @param {Uint8Array} key
 * @param {Version | null} shown
 * @param {Version | null | undefined} other
 */
function content(key, shown, other) {
	const { place } = state.route;
	if (!shown || other === null) {
		return [element("p", {}, `Revision ${shown ? place.compare : place.revision} was compacted.`)];
	}
	if (!other || other.revision === shown.revision) return shown.gone ? [] : valueView(key, shown.value);
	const side = ({ revision, gone, value }) => ({ label: `Revision ${revision}`, value: gone ? null : value });
	const [older, newer] = [shown, other].sort((a, b) => a.revision - b.revision);
	return compare(side(older), side(newer));
}

/**
 * @param {History} history
 * @param {Version | null} [shown]
 */
function revisions({ versions, end }, shown) {
	const { place } = state.route;
	const isCurrentGone = !place.revision && shown?.gone;
	const selected = (isCurrentGone ? 0 : shown?.revision) || place.revision || versions[0].revision;
	const button = ({ revision, gone }, i) => {
		const note = gone ? " deleted" : i ? "" : " now";
		const click = () => {
			const { compare } = state.route.place;
			// Selecting the other side of a comparison swaps the two. Without one, the newest revision follows changes.
			go({ revision: i || compare ? revision : 0, compare: compare === revision ? selected : compare });
		};
		const attributes = { "data-name": `at-${revision}`, "aria-pressed": String(revision === selected), click };
		return element("button", { ...attributes, "aria-label": `Revision ${revision}${note}` }, revision + note);
	};
	const loadOlder = () => reload("history", ({ previous }) => readOlder(state.route.place.key, previous));
	const older = end ? element("small", {}, end) : element("button", { click: loadOlder }, "Older");
	// A link may name a revision that is not listed yet.
	const others = new Set([...versions.map((v) => v.revision), place.compare].filter((r) => r && r !== selected));
	const change = ({ target }) => {
		const compare = Number(target.value);
		go({ compare, revision: compare || selected !== versions[0].revision ? selected : 0 });
	};
	const choice = element(
		"select",
		{ "data-name": "other", change },
		element("option", { value: 0 }, "nothing"),
		...[...others].map((r) => element("option", { value: r, selected: r === place.compare }, `revision ${r}`)),
	);
	return [
		element("div", {}, "Revisions", ...versions.map(button), older),
		others.size ? element("label", {}, "Compare with ", choice) : null,
	];
}

/**
 * @param {Uint8Array} key
 * @param {History} history
 * @param {Version} version The current one.
 */
function tools(key, history, { gone, revision, value = new Uint8Array(0) }) {
	if (!mayWrite(key)) return [element("small", {}, "You may read this key, but not change it.")];
	const edit = () => {
		dismissWrite();
		startDraft(key, gone ? 0 : revision, value);
	};
	const remove = async () => {
		const body = [keyLabel(key), ` has ${plural(value.length, "byte")} at revision ${revision}.`];
		if (await confirm({ title: "Delete this key?", body, yes: "Delete key" })) write(key, revision, null);
	};
	// update keeps a button that looks the same. So each names the key and the revision that its handler acts on.
	const button = (name, label, click) =>
		element("button", { "data-name": name, "data-of": `${revision} ${show(key)}`, click }, label);
	if (gone) return [button("edit", neverSeen(history) ? "Create" : "Recreate", edit)];
	if (value.length > binaryBytesMax && asText(value) === null) {
		return [button("delete", "Delete", remove), element("small", {}, "Too large to edit here. Use balsa put.")];
	}
	return [button("edit", "Edit", edit), button("delete", "Delete", remove)];
}
