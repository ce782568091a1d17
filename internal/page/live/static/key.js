// One key: its value, its history, what has changed between two revisions, and a place to edit it.

import { asText, encode, parse, same, show, size } from "/live/bytes.js";
import { deletions, put, range, remove } from "/live/calls.js";
import { compare } from "/live/compare.js";
import { isJSON } from "/live/json.js";
import { leaseLink } from "/live/links.js";
import { valueView } from "/live/value.js";
import { copyButton } from "/live/widgets.js";
import { $, element, tell } from "/static/dom.js";

const stepsMax = 10; // revisions that are looked up at a time
const versionsMax = 200; // revisions that are listed
const followMax = 50; // changes of the open key that are looked up unasked, each second
const begins = "No older revisions.";
const compacted = "Older history was compacted.";
const nothing = new Uint8Array(0);

let open = null; // the key that is shown, with what is known of it
let edit = false; // whether people may change keys here

export const allowEdit = (yes) => {
	edit = yes;
};

export async function openKey(key, close) {
	open = { key, close, revision: 0, versions: [], end: "", shown: 0, other: 0, editing: false };
	$("key").hidden = false;
	$("key").replaceChildren(heading(open), element("p", { class: "facts" }, "Loading …"));
	await refreshKey();
}

export function closeKey() {
	open = null;
	$("key").hidden = true;
	$("key").replaceChildren();
}

// refreshKey looks whether the key has changed. It is called every second, with the revision of the store.
export async function refreshKey(revision) {
	const mine = open;
	if (!mine || mine.denied || (revision !== undefined && revision === mine.revision)) return;
	try {
		const known = mine.versions[0];
		const since = mine.revision; // all changes up to it are known
		const answer = await range(mine.key, undefined, { keys_only: true });
		if (answer.revision <= since) return;
		const found = answer.kvs;
		// A search for deletions reads the store's history. A key that is there is shown without waiting for that.
		const search = Boolean(known) || !found.length;
		const steps = known ? followMax : stepsMax;
		const end = await lookBack(mine.key, found, { now: answer.revision, since, search, steps });
		if (mine !== open || known !== mine.versions[0]) return; // another look was faster
		mine.revision = answer.revision;
		if (!found.length && !known?.gone) found.push({ gone: true, orBefore: true, revision: answer.revision });
		const news = found.filter((v) => v.revision > since);
		if (!news.length) return;
		const newest = news[0];
		if (neverSeen(mine)) mine.versions = [];
		const goesOn = known && end === begins; // or "Older" leads to the changes between these and the known ones
		if (!goesOn) mine.end = end;
		mine.versions = [...news, ...(goesOn ? mine.versions : [])];
		if (mine.versions.splice(versionsMax).length) mine.end = "";
		const follows = !known || mine.shown === known.revision;
		if (known) tell(newest.gone ? "The key was deleted." : "The key has changed.");
		if (mine.editing) {
			$("meanwhile").hidden = false;
			return;
		}
		if (follows) mine.shown = newest.revision;
		await draw(mine);
	} catch (e) {
		mine.denied = e.denied; // a retry every second would fill the audit log
		if (mine !== open || (mine.versions.length && !e.denied)) return;
		const why = e.denied ? "You may not read this key." : `Failed to read the key: ${e.message}.`;
		$("key").replaceChildren(heading(mine), element("p", { class: "wrong" }, why));
	}
}

// lookBack adds earlier versions of a key, back to the revision since. Without any versions the key is not there at the
// revision now. It returns why there are no more, if it knows. etcd's API has no history: it says what a key was at a
// revision, and so what it was right before each change. Before a first version there may be a deletion to search for.
async function lookBack(key, versions, { now, since = 0, search = true, steps = stepsMax } = {}) {
	let deleted;
	for (let i = 0; i < steps; i++) {
		const last = versions.at(-1);
		const before = last ? last.revision - 1 : now;
		if (before <= since) return begins;
		let earlier;
		try {
			if (last && last.version !== 1) {
				earlier = (await range(key, undefined, { revision: before, keys_only: true })).kvs[0];
			} else if (search) {
				deleted ??= await deletions(key, since + 1, before, steps);
				const revision = deleted.revisions.findLast((at) => at <= before);
				if (!revision) return deleted.compacted ? compacted : begins;
				earlier = { gone: true, revision };
			}
		} catch (e) {
			if (e.compacted) return compacted;
			// After an error the search of all history would begin again each second.
			if (e instanceof DOMException && !since) return "The search for older revisions timed out.";
			throw e;
		}
		if (!earlier || last !== versions.at(-1)) break; // "Older" may be pressed twice
		versions.push(earlier);
	}
	return "";
}

const heading = (mine) =>
	element(
		"header",
		{},
		element("h2", {}, show(mine.key).slice(0, 2000)),
		copyButton("Copy key", () => show(mine.key)),
		element("button", { click: mine.close, "data-name": "close", "aria-label": "Close this key" }, "Close"),
	);

// valueOf reads a value when somebody looks at it: the values of a long history may be gigabytes. It returns null if
// the value is not there any more.
async function valueOf(mine, version) {
	if (version.gone) return nothing;
	// After a compaction a value that is old can still be read, at the last revision at which it was the key's.
	const next = mine.versions[mine.versions.indexOf(version) - 1];
	for (const revision of [version.revision, next && !next.orBefore ? next.revision - 1 : undefined]) {
		try {
			const kv = (await range(mine.key, undefined, { revision })).kvs[0];
			if (kv?.revision === version.revision) return kv.value;
		} catch (e) {
			if (!e.compacted) throw e;
		}
	}
	return null;
}

async function draw(mine) {
	const version = mine.versions.find((v) => v.revision === mine.shown) ?? mine.versions[0];
	const other = mine.versions.find((v) => v.revision === mine.other);
	const value = await valueOf(mine, version);
	const before = other && (await valueOf(mine, other));
	if (mine !== open || mine.editing) return;
	const focused = $("key").contains(document.activeElement) ? document.activeElement.dataset.name : null;
	const newest = version === mine.versions[0];
	$("key").replaceChildren(
		...[
			heading(mine),
			element("p", { class: "facts" }, ...factsOf(mine, version, value)),
			neverSeen(mine) ? null : history(mine, version, other),
			...(!value || (other && !before)
				? [element("p", {}, "This revision no longer exists.")]
				: other
					? [compare(before, value)]
					: version.gone
						? []
						: valueView(mine.key, value)),
			edit && value && newest && !other ? tools(mine, version, value) : null,
		].filter(Boolean),
	);
	if (focused) $("key").querySelector(`[data-name="${focused}"]`)?.focus();
}

// neverSeen: the key is not there, and nothing says that it ever was.
const neverSeen = (mine) => mine.versions.every((v) => v.gone);

function factsOf(mine, version, value) {
	if (neverSeen(mine)) return [`There is no such key.${mine.end === begins ? "" : ` ${mine.end}`}`];
	if (version.gone) return [`Deleted at revision ${version.revision}${version.orBefore ? " or before" : ""}.`];
	const facts = [`revision ${version.revision}`, `version ${version.version}`, `create revision ${version.created}`];
	if (value) facts.unshift(size(value.length));
	if (!version.lease) return [facts.join(" · ")];
	return [facts.join(" · "), " · lease ", element("a", { href: leaseLink(version.lease) }, version.lease)];
}

// redraw draws after something that people have asked for, and says why if that is not possible.
async function redraw(mine, first) {
	try {
		await first;
		await draw(mine);
	} catch (e) {
		if (mine === open) $("key").append(element("p", { class: "wrong", role: "alert" }, `${e.message}.`));
	}
}

function history(mine, version, other) {
	const show = (field, revision) => {
		mine[field] = revision;
		redraw(mine);
	};
	const buttons = mine.versions.map((v, i) =>
		element(
			"button",
			{
				"data-name": `at-${v.revision}`,
				"aria-pressed": String(v === version),
				"aria-label": `Revision ${v.revision}${v.gone ? ", deleted" : i ? "" : ", now"}`,
				click: () => show("shown", v.revision),
			},
			`${v.revision}${v.gone ? " deleted" : i ? "" : " now"}`,
		),
	);
	const older = element(
		"button",
		{
			"data-name": "older",
			click: () =>
				redraw(
					mine,
					lookBack(mine.key, mine.versions).then((end) => {
						mine.end = end;
					}),
				),
		},
		"Older",
	);
	const choose = element(
		"select",
		{ "data-name": "other", change: () => show("other", Number(choose.value)) },
		element("option", { value: 0 }, "nothing"),
		...mine.versions
			.filter((v) => v !== version)
			.map((v) => element("option", { value: v.revision, selected: v === other }, `revision ${v.revision}`)),
	);
	return element(
		"section",
		{ class: "history", "aria-label": "History" },
		element(
			"div",
			{},
			"Revisions",
			...buttons,
			mine.end || mine.versions.length >= versionsMax ? null : older,
			mine.end ? element("small", {}, mine.end) : null,
		),
		mine.versions.length > 1 ? element("label", {}, "Compare with ", choose) : null,
	);
}

function tools(mine, version, value) {
	const wrong = element("p", { class: "wrong", role: "alert" });
	const start = element(
		"button",
		{
			"data-name": "edit",
			click: () => {
				const area = element("textarea", { "aria-label": "Value", spellcheck: "false", rows: "16" });
				const words = asText(value);
				area.value = words ?? "";
				// A text area changes some characters, as the ends of lines of Windows.
				if (area.value !== words) {
					wrong.textContent =
						"A text editor would alter some bytes of this value. Change it with a client instead.";
					return;
				}
				write(mine, version, area);
			},
		},
		neverSeen(mine) ? "Create" : version.gone ? "Recreate" : "Edit",
	);
	const erase = element(
		"button",
		{
			"data-name": "delete",
			click: () => {
				if (erase.dataset.sure) {
					attempt(
						wrong,
						() => remove(mine.key, version.revision),
						() => refreshKey(),
					);
					return;
				}
				erase.dataset.sure = "yes";
				erase.textContent = "Confirm delete";
			},
			blur: () => {
				delete erase.dataset.sure;
				erase.textContent = "Delete";
			},
		},
		"Delete",
	);
	return element("div", { class: "tools" }, start, version.gone ? null : erase, wrong);
}

// write shows a place for another value.
function write(mine, version, area) {
	mine.editing = true;
	const wrong = element("p", { class: "wrong", role: "alert" });
	const done = async () => {
		mine.editing = false;
		mine.shown = mine.versions[0].revision;
		await refreshKey();
		await redraw(mine);
		$("key").querySelector("[data-name=edit]")?.focus();
	};
	const syntax = element("p", { class: "caution", role: "status" });
	if (isJSON(area.value))
		area.addEventListener("input", () => {
			syntax.textContent = isJSON(area.value) ? "" : "This is no longer valid JSON.";
		});
	const save = () =>
		attempt(wrong, () => put(mine.key, version.gone ? 0 : version.revision, encode(area.value)), done);
	$("key").replaceChildren(
		heading(mine),
		element(
			"p",
			{ id: "meanwhile", class: "wrong", hidden: true },
			"Another client has changed this key. Your edit cannot be saved over that change.",
		),
		area,
		syntax,
		wrong,
		element(
			"div",
			{ class: "tools" },
			element("button", { class: "main", click: save }, "Save"),
			element("button", { click: done }, "Cancel"),
		),
	);
	area.focus();
}

// attempt makes a change, and says why if it cannot be made.
async function attempt(wrong, change, done, conflict = "Another client has changed this key. Review it first.") {
	try {
		if (await change()) done();
		else wrong.textContent = conflict;
	} catch (e) {
		const refused = e.status >= 400 && e.status < 500;
		wrong.textContent = refused
			? `The request was rejected: ${e.message}.`
			: `The outcome is unknown: ${e.message}. Check the key again.`;
	}
}

// newKey asks for a key that is not there yet.
export function newKey(prefix, made) {
	open = null;
	const name = element("input", { autocomplete: "off", spellcheck: "false", value: show(prefix) });
	const area = element("textarea", { spellcheck: "false", rows: "8" });
	const wrong = element("p", { class: "wrong", role: "alert" });
	const save = (event) => {
		event.preventDefault();
		const key = parse(name.value);
		if (!key.length || same(key, prefix)) wrong.textContent = "The key needs a name.";
		else
			attempt(
				wrong,
				() => put(key, 0, encode(area.value)),
				() => made(key),
				"This key already exists.",
			);
	};
	$("key").hidden = false;
	$("key").replaceChildren(
		element(
			"form",
			{ class: "new", submit: save },
			element("h2", {}, "New key"),
			element("label", {}, "Key ", name),
			element("label", {}, "Value ", area),
			wrong,
			element(
				"div",
				{ class: "tools" },
				element("button", { class: "main" }, "Save"),
				element("button", { type: "button", click: () => made(null) }, "Cancel"),
			),
		),
	);
	name.focus();
	name.setSelectionRange(name.value.length, name.value.length);
}
