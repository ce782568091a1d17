// The Keys tab: breadcrumbs, search, one page of the list, and the open key. The URL fragment holds its state, so
// that links and the browser's Back button work.

import { access } from "/live/access.js";
import { order, parse, same, show, size } from "/live/bytes.js";
import { allowEdit, closeKey, newKey, openKey, refreshKey } from "/live/key.js";
import { ancestors, currentPlace, parent, placeLink } from "/live/links.js";
import { readPage } from "/live/listing.js";
import { Poller } from "/live/poller.js";
import { RowList } from "/live/rows.js";
import { Sizes, automaticKeysMax } from "/live/sizes.js";
import { narrow, number, plural, truncate, update } from "/live/widgets.js";
import { $, element, tell, text } from "/static/dom.js";

const crumbsMax = 12; // a deeper prefix shows the root and its last directories
const slash = 0x2f;
const noPage = { rows: [], next: null, count: 0, revision: 0, restricted: false };

const list = new RowList({ open: openRow, up });
const reader = new Poller(500, read);
const previousPages = new Map(); // the start of a page, by the start of the next one: ranges only read forward

let place = null; // what the URL names
let page = noPage; // what the list shows
let failure = ""; // why the last read failed
let loadingText = "";
let sizes = null;
let admin = false;
let focusAfterRead = null; // the row that gets the focus once the list has loaded

export function start(section, { edit }) {
	allowEdit(edit);
	section.append(
		toolbar(edit),
		element(
			"div",
			{ class: "panes" },
			browser(),
			element("article", { id: "key", class: "detail", tabindex: "-1", hidden: true }),
			element("p", { class: "placeholder" }, "Select a key to see its value and history."),
		),
	);
	addEventListener("hashchange", () => section.hidden || follow());
	addEventListener("keydown", (event) => section.hidden || onShortcut(event));
	follow();
}

export async function refresh(asked) {
	if (failure || (!place.search && asked?.revision !== page.revision)) reader.poll();
	refreshSizes();
	draw();
	await refreshKey(asked?.revision);
}

function toolbar(edit) {
	const create = () => {
		close();
		follow(); // now, because the hashchange event would close the form
		newKey(place.prefix, (key) => (key ? go({ prefix: parent(key), key }) : closeKey()));
	};
	return element(
		"div",
		{ class: "toolbar" },
		element("nav", { id: "crumbs", "aria-label": "Breadcrumbs" }),
		element("button", { id: "up", title: "Parent directory (Left arrow)", click: up }, "Up"),
		edit ? element("button", { id: "new", click: create }, "New key") : null,
	);
}

function browser() {
	let timer;
	const search = () => {
		clearTimeout(timer);
		go({ prefix: parse($("prefix").value), key: place.key, search: $("part").value }, true);
	};
	const input = () => {
		clearTimeout(timer);
		timer = setTimeout(() => $("keys").hidden || search(), 250);
	};
	const keydown = (event) => {
		if (event.key === "Enter") search();
		if (event.key !== "ArrowDown") return;
		event.preventDefault();
		list.focus("");
	};
	const field = (label, attributes) =>
		element(
			"label",
			{},
			label,
			element("input", { autocomplete: "off", autocapitalize: "off", spellcheck: "false", input, ...attributes }),
		);
	const pageButton = (id, label, click) => element("button", { id, click, hidden: true }, label);
	return element(
		"div",
		{ class: "master" },
		element(
			"div",
			{ class: "filters", role: "search", keydown },
			field("Prefix", { id: "prefix" }),
			field("Key contains", { id: "part", type: "search", placeholder: "Press / to search" }),
		),
		element(
			"p",
			{ class: "tally" },
			element("span", { id: "found" }),
			element("span", { id: "total", title: "Keys, values and uncompacted history, as the quota counts them" }),
			element("button", { id: "scan", class: "minor", hidden: true, click: scanSizes }, "Compute sizes"),
		),
		list.element,
		element(
			"p",
			{ class: "pager" },
			pageButton("first", "First", () => turnTo(null)),
			pageButton("previous", "Previous", () => turnTo(previousPages.get(show(place.from)))),
			pageButton("next", "Next", () => {
				previousPages.set(show(page.next), place.from);
				turnTo(page.next);
			}),
		),
	);
}

function onShortcut(event) {
	if (event.target.matches("input, textarea, select") || event.ctrlKey || event.metaKey || event.altKey) return;
	if (event.key === "/" && $("part").checkVisibility()) {
		event.preventDefault();
		$("part").focus();
	} else if (event.key === "Escape" && place.key && !$("key").querySelector("textarea")) close();
}

// go navigates. With replace it adds no entry to the browser's history.
function go(to, replace = false) {
	if (replace) location.replace(placeLink(to));
	else location.hash = placeLink(to);
}

// On a narrow screen an open key would hide the directory.
const enter = (prefix) => go({ prefix, key: narrow() ? null : place.key });

function openRow(row) {
	if (row.count) enter(row.key);
	else go({ ...place, key: row.key });
}

function up() {
	if (!place.prefix.length) return;
	focusAfterRead = show(place.prefix);
	enter(parent(place.prefix));
}

function turnTo(from) {
	focusAfterRead = "";
	go({ ...place, from });
}

const close = () => go({ ...place, key: null });

const sameOrAbsent = (a, b) => (a && b ? same(a, b) : !a && !b);

// follow shows what the URL names.
function follow() {
	const old = place;
	place = currentPlace();
	if (!same(parse($("prefix").value), place.prefix)) $("prefix").value = show(place.prefix);
	if ($("part").value !== place.search) $("part").value = place.search;
	const moved = !old || !same(old.prefix, place.prefix);
	if (moved) {
		sizes?.cancel();
		sizes = new Sizes(place.prefix);
		previousPages.clear();
	}
	const turned = moved || old.search !== place.search || !sameOrAbsent(old.from, place.from);
	const keyChanged = !sameOrAbsent(old?.key, place.key);
	if (keyChanged || (moved && !place.key)) followKey(old?.key);
	if (turned) {
		page = noPage;
		failure = "";
		reader.restart();
	}
	drawCrumbs();
	draw();
	if (keyChanged) revealKey();
}

function followKey(previous) {
	const hadFocus = $("key").contains(document.activeElement);
	if (!place.key) {
		closeKey();
		if (!previous || !hadFocus) return;
		if (page === noPage) focusAfterRead = show(previous); // its row does not exist yet
		else list.focus(show(previous));
		return;
	}
	openKey(place.key, close);
	if (!narrow()) return;
	$("key").focus({ preventScroll: true });
	scrollTo(0, 0);
}

// revealKey brings the open key's row into view, even if it is not on the first page of its directory.
function revealKey() {
	const { prefix, key, from, search } = place;
	const onLaterPage = key && !from && !search && page.next && order(key, page.next) >= 0;
	if (onLaterPage && same(parent(key), prefix)) go({ ...place, from: key }, true);
	else list.revealSelected();
}

async function read(signal, restarted) {
	const opened = place.key && !list.hasFocus && focusAfterRead === null;
	const progress = (searched, total) => {
		if (signal.aborted) return;
		loadingText = `Searched ${number(searched)} of ${plural(total, "key")} …`;
		draw();
	};
	loadingText = "Loading …";
	let fresh, error;
	try {
		admin = access().admin;
		fresh = await readPage(place, signal, progress);
	} catch (e) {
		error = e;
	}
	if (signal.aborted) return;
	failure = !error ? "" : error.denied ? "You may not read these keys." : `Failed to list keys: ${error.message}.`;
	const refreshed = Boolean(page.revision);
	page = fresh ?? (error.denied ? noPage : page);
	if (fresh && !fresh.revision) page.revision = -1; // nothing is readable, so nothing was read
	list.setRows(page.rows, place.prefix.lastIndexOf(slash) + 1, refreshed);
	refreshSizes();
	draw();
	if (restarted) {
		tell($("found").textContent);
		if (focusAfterRead !== null) list.focus(focusAfterRead);
		else if (opened) revealKey();
		focusAfterRead = null;
	}
	return !error?.denied;
}

function refreshSizes() {
	if (admin && page.count && page.count <= automaticKeysMax && sizes.outdated(page.revision)) scanSizes();
}

async function scanSizes() {
	const scan = sizes.scan(page.revision);
	draw();
	await scan;
	draw();
}

function drawCrumbs() {
	const { prefix } = place;
	const all = prefix.length ? [...ancestors(prefix), prefix] : [prefix];
	const crumb = (i) => {
		const name = i ? truncate(show(all[i].subarray(all[i - 1].length)), 60) : "All keys";
		const current = i === all.length - 1 && "location";
		return element("a", { href: placeLink({ prefix: all[i] }), "aria-current": current }, name);
	};
	const first = Math.max(1, all.length - crumbsMax);
	const rest = all.slice(first).map((_, i) => crumb(first + i));
	update($("crumbs"), crumb(0), first > 1 && element("span", {}, "…"), ...rest);
	$("up").hidden = !prefix.length;
}

function draw() {
	const loading = !page.revision && !failure;
	list.element.ariaBusy = String(loading);
	if (!loading) list.draw(place.key && show(place.key), sizes);
	text($("found"), loading ? loadingText : failure || summary());
	$("found").classList.toggle("wrong", Boolean(failure));
	text($("total"), page.count && !place.search ? totalSize() : "");
	const manual = page.count > automaticKeysMax || sizes.error;
	$("scan").hidden = !admin || !manual || sizes.scanning || Boolean(place.search);
	$("first").hidden = !place.from;
	$("previous").hidden = !place.from || !previousPages.has(show(place.from));
	$("next").hidden = !page.next;
}

function summary() {
	const keys = plural(page.count, "key");
	if (page.restricted && !page.count) return "You may not read all keys here. No readable key has this prefix.";
	if (place.search) return `${page.rows.length}${page.next ? "+" : ""} of ${keys} match`;
	if (page.restricted) return `You may not read all keys here. Showing ${keys}.`;
	if (page.count) return keys;
	return place.prefix.length ? "No key has this prefix." : "There are no keys yet.";
}

function totalSize() {
	if (sizes.error) return `failed to compute sizes: ${sizes.error}`;
	if (sizes.total) return `${size(sizes.total)} with history`;
	return sizes.scanning ? "computing sizes …" : "";
}
