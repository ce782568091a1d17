// The list of keys: in folders, which end with /, as people name their keys. The server is asked for a page at a time,
// and no more than that is ever in the document.

import { after, join, letters, parse, same, show } from "/live/bytes.js";
import { range } from "/live/calls.js";
import { number } from "/live/cluster.js";
import { $, element, tell, text } from "/static/dom.js";
import { allowEdit, closeKey, newKey, openKey, refreshKey } from "/live/key.js";

const rowsMax = 100;
const searchStep = 5000; // keys that are looked at in one answer
const changedFor = 4000; // milliseconds for which a row says that its key has changed
const slash = 0x2f,
	nothing = new Uint8Array(0);

let prefix = nothing;
let selected = null; // the key that is open
let list = emptyList(); // what is shown
let reading = 0; // the number of the last question; the answers to earlier ones are forgotten
let readAgain = 0; // not before this time
let failed = false; // the last question had no answer, and may have one later

function emptyList() {
	return { from: null, rows: [], next: null, count: 0, revision: 0, search: "" };
}

export function startKeys(edit) {
	allowEdit(edit);
	$("new").hidden = !edit;
	$("new").addEventListener("click", () =>
		newKey(prefix, (key) => {
			closeKey();
			selected = null;
			go(prefix, key);
		}),
	);
	$("up").addEventListener("click", up);
	$("first").addEventListener("click", () => read(null));
	$("next").addEventListener("click", () => read(list.next));
	$("find").addEventListener("submit", (event) => event.preventDefault());
	$("prefix").addEventListener(
		"input",
		soon(() => go(parse($("prefix").value), selected, true)),
	);
	$("part").addEventListener(
		"input",
		soon(() => read(null)),
	);
	$("list").addEventListener("keydown", steer);
	addEventListener("hashchange", follow);
	follow();
}

// soon calls f when people have stopped typing.
function soon(f) {
	let timer;
	return () => {
		clearTimeout(timer);
		timer = setTimeout(f, 250);
	};
}

// go shows other keys. The address has them, so one can go back, and send somebody a link.
function go(to, key, typing = false) {
	const at = new URLSearchParams();
	if (to.length) at.set("in", show(to));
	if (key) at.set("key", show(key));
	if (`#${at}` === (location.hash || "#")) return;
	if (!typing) {
		location.hash = at;
		return;
	}
	history.replaceState(null, "", `#${at}`);
	follow();
}

function follow() {
	const at = new URLSearchParams(location.hash.slice(1));
	const to = parse(at.get("in") ?? "");
	const key = at.has("key") ? parse(at.get("key")) : null;
	if (!same(parse($("prefix").value), to)) $("prefix").value = show(to);
	if (!same(to, prefix) || !list.revision) {
		prefix = to;
		read(null);
	}
	if (key && !(selected && same(key, selected))) openKey(key, () => go(prefix, null));
	if (!key) closeKey();
	selected = key;
	mark();
}

function up() {
	const end = prefix.subarray(0, -1).lastIndexOf(slash) + 1;
	go(prefix.slice(0, end), selected);
}

// refreshKeys is called every second.
export async function refreshKeys(server) {
	drawChanges();
	await refreshKey(server?.revision);
	if (failed) {
		failed = false;
		await read(list.from);
		return;
	}
	if (!list.revision || list.search || performance.now() < readAgain || server?.revision === list.revision) return;
	const began = performance.now();
	await read(list.from, true);
	readAgain = performance.now() + Math.max(1000, 10 * (performance.now() - began));
}

// read shows the page of the list that begins with a key; null: the first.
async function read(from, again = false) {
	const mine = ++reading;
	const stale = () => mine !== reading;
	const search = $("part").value;
	try {
		const next = { ...emptyList(), from, search };
		await (search ? find(next, stale) : fill(next));
		if (stale()) return;
		if (again) noteChanges(next);
		list = next;
		draw();
		if (!again) tell($("found").textContent);
	} catch (e) {
		if (stale()) return;
		const forbidden = /permission denied/.test(e.message);
		failed = !forbidden;
		if (!again || forbidden) {
			list = emptyList(); // its rows are not those that were asked for
			draw();
		}
		text(
			$("found"),
			forbidden ? "You may not read these keys. Enter a prefix that you may read." : `No response: ${e.message}.`,
		);
		if (forbidden) tell($("found").textContent);
	}
}

// fill reads keys until there are enough rows. All keys of a folder are one row, and are skipped.
async function fill(page) {
	const end = after(prefix);
	for (let at = page.from ?? prefix; at;) {
		const answer = await range(at, end, { limit: rowsMax, keys_only: true });
		page.revision ||= answer.revision;
		page.count ||= answer.count;
		let last = null;
		for (const kv of answer.kvs) {
			const cut = kv.key.indexOf(slash, prefix.length) + 1;
			const row = cut ? { key: kv.key.slice(0, cut), folder: true } : kv;
			if (last?.folder && row.folder && same(last.key, row.key)) continue;
			if (page.rows.length === rowsMax) {
				page.next = row.key;
				return;
			}
			page.rows.push(row);
			last = row;
		}
		at = answer.more && last ? (last.folder ? after(last.key) : join(last.key, new Uint8Array(1))) : null;
	}
}

// find looks for keys with a part, wherever it is. It shows what it has so far.
async function find(page, stale) {
	const part = letters(parse(page.search)),
		end = after(prefix);
	let seen = 0;
	for (let at = page.from ?? prefix; at && !stale();) {
		const answer = await range(at, end, { limit: searchStep, keys_only: true });
		page.revision ||= answer.revision;
		page.count ||= answer.count;
		for (const kv of answer.kvs) {
			if (!letters(kv.key.subarray(prefix.length)).includes(part)) continue;
			if (page.rows.length === rowsMax) {
				page.next = kv.key;
				return;
			}
			page.rows.push(kv);
		}
		seen += answer.kvs.length;
		at = answer.more ? join(answer.kvs.at(-1).key, new Uint8Array(1)) : null;
		if (at && !stale()) text($("found"), `Searched ${number(seen)} of ${number(page.count)} keys …`);
	}
}

// noteChanges marks the rows whose keys have changed since the list was read before.
function noteChanges(next) {
	const before = new Map(list.rows.map((r) => [show(r.key), r]));
	for (const row of next.rows) {
		const old = before.get(show(row.key));
		if (row.folder) continue;
		row.changed = !old || old.revision !== row.revision ? performance.now() : old.changed;
	}
}

// drawChanges says which keys have changed just now.
function drawChanges() {
	list.rows.forEach((row, i) => {
		const changed = row.changed && performance.now() < row.changed + changedFor;
		text($("list").children[i].firstChild.lastChild, changed ? "changed" : "");
	});
}

function draw() {
	const had = $("list").contains(document.activeElement) ? document.activeElement.dataset.key : null;
	const start = prefix.lastIndexOf(slash) + 1;
	const items = [...$("list").children];
	const names = list.rows.map((r) => show(r.key));
	if (items.length !== names.length || items.some((li, i) => li.firstChild.dataset.key !== names[i])) {
		$("list").replaceChildren(
			...list.rows.map((row, i) =>
				element(
					"li",
					{},
					element(
						"button",
						{
							"data-key": names[i],
							class: row.folder ? "folder" : null,
							tabindex: "-1",
							click: () => (row.folder ? go(row.key, selected) : go(prefix, row.key)),
						},
						element("span", {}, show(row.key.subarray(start)).slice(0, 300) || names[i].slice(0, 300)),
						element("small"),
					),
				),
			),
		);
	}
	drawChanges();
	mark();
	if (had !== null) (buttonOf(had) ?? $("list").querySelector("button"))?.focus();

	const n = list.rows.length;
	text(
		$("found"),
		list.search
			? `${n}${list.next ? " and more" : ""} of ${number(list.count)} keys`
			: list.count === 0
				? prefix.length
					? "No key has this prefix."
					: "There are no keys yet."
				: list.from
					? `${number(list.count)} keys from here on`
					: `${number(list.count)} ${list.count === 1 ? "key" : "keys"}`,
	);
	$("up").hidden = !prefix.length;
	$("first").hidden = !list.from;
	$("next").hidden = !list.next;
}

const buttonOf = (name) => [...$("list").querySelectorAll("button")].find((b) => b.dataset.key === name);

// mark shows which key is open. The Tab key reaches one row, and the arrows the others.
function mark() {
	const name = selected && show(selected);
	const buttons = [...$("list").querySelectorAll("button")];
	for (const b of buttons) {
		if (b.dataset.key === name) b.setAttribute("aria-current", "true");
		else b.removeAttribute("aria-current");
	}
	if (!buttons.some((b) => b.tabIndex === 0) && buttons.length) buttons[0].tabIndex = 0;
}

function steer(event) {
	const buttons = [...$("list").querySelectorAll("button")];
	const at = buttons.indexOf(event.target);
	const to = { ArrowDown: at + 1, ArrowUp: at - 1, Home: 0, End: buttons.length - 1 }[event.key];
	if (event.key === "ArrowLeft" && prefix.length) up();
	else if (event.key === "ArrowRight") event.target.click();
	else if (to === undefined) return;
	event.preventDefault();
	const button = buttons[to];
	if (!button) return;
	event.target.tabIndex = -1;
	button.tabIndex = 0;
	button.focus();
}
