// The Keys tab: breadcrumbs, one page of the list, and the open key.

import { clip } from "/live/access.js";
import { order, same, show, size } from "/live/bytes.js";
import { clock } from "/live/dates.js";
import { drawFilters, filters, isTyping } from "/live/filters.js";
import { closeKey, drawKey, keyPanel } from "/live/key.js";
import { ancestors, parent, placeLink } from "/live/links.js";
import { readPage } from "/live/listing.js";
import { navigate } from "/live/navigation.js";
import { query, reload } from "/live/query.js";
import { RowList } from "/live/rows.js";
import { automaticKeysMax, keyBytesMax, scanSizes } from "/live/sizes.js";
import { state } from "/live/state.js";
import { diagnosis } from "/live/status.js";
import { failure, keyLabel, narrow, number, plural, update } from "/live/widgets.js";
import { dismissWrite } from "/live/writes.js";
import { $, element, tell, text } from "/static/dom.js";

/** @typedef {import("./listing.js").Page} Page */
/** @typedef {import("./links.js").Place} Place */

const crumbsMax = 12; // a deeper prefix shows the root and its last directories
const repeatedSearchKeysMax = 20_000; // a search of more keys is repeated only on request
const ageMaxMs = 10_000; // an older result of a store that has changed since says when it was read
const slash = 0x2f;

const list = new RowList({ open: openRow, up });
const previousPages = new Map(); // the start of a page, by the start of the next one: ranges only read forward

/** @type {{place?: Place, page?: Page, input?: string}} What is on the screen. The focus follows changes of it. */
const drawn = {};
let focusAfterRead = null; // the row that gets the focus once the list has loaded
let scannedPrefix = null; // the prefix whose sizes the user has asked for

/** @param {HTMLElement} section */
export function start(section) {
	const placeholder = element("p", { class: "placeholder" }, "Select a key to see its value and history.");
	const create = () => {
		dismissWrite();
		go({ key: null, isNew: true });
	};
	section.append(
		element("p", { id: "freshness", class: "caution", role: "status" }),
		element(
			"div",
			{ class: "toolbar" },
			element("nav", { id: "crumbs", "aria-label": "Breadcrumbs" }),
			element("button", { id: "up", title: "Parent directory (Left arrow)", click: up }, "Up"),
			element("button", { id: "new", click: create }, "New key"),
		),
		element("div", { class: "panes" }, master(), keyPanel(), placeholder),
	);
	addEventListener("keydown", (event) => section.hidden || onShortcut(event));
}

export function draw() {
	const { place } = state.route;
	const hadFocus = $("key").contains(document.activeElement);
	text($("freshness"), freshness());
	$("new").hidden = !state.mayEdit || !clip(state.access.writable, place.prefix).length;
	drawCrumbs(place.prefix);
	drawFilters();
	drawKey();
	drawList(place);
	followKey(drawn.place, place, hadFocus);
	drawn.place = place;
}

function master() {
	const button = (id, label, click, style) => element("button", { id, click, class: style }, label);
	const scan = () => {
		scannedPrefix = show(state.route.place.prefix);
		reload("sizes");
	};
	const next = () => {
		previousPages.set(show(drawn.page.next), state.route.place.from);
		turnTo(drawn.page.next);
	};
	return element(
		"div",
		{ class: "master" },
		...filters(() => list.focus("")),
		element(
			"p",
			{ class: "tally" },
			element("span", { id: "found" }),
			element("span", { id: "total", title: "Keys, values and uncompacted history, as the quota counts them" }),
			button("scan", "Compute sizes", scan, "minor"),
		),
		list.element,
		element(
			"p",
			{ class: "pager" },
			button("first", "First", () => turnTo(null)),
			button("previous", "Previous", () => turnTo(previousPages.get(show(state.route.place.from)))),
			button("next", "Next", next),
		),
	);
}

/** @param {KeyboardEvent} event */
function onShortcut(event) {
	const isHandled = event.target.matches("input, textarea, select") || document.querySelector("dialog");
	if (isHandled || event.ctrlKey || event.metaKey || event.altKey) return;
	if (event.key === "/" && $("part").checkVisibility()) {
		event.preventDefault();
		$("part").focus();
	} else if (event.key === "Escape" && !$("key").hidden) {
		event.preventDefault(); // or it would also close the question about a draft
		closeKey();
	}
}

/** @type {(fields: Partial<Place>, options?: {replace?: boolean}) => void} */
const go = (fields, options) => navigate(placeLink({ ...state.route.place, ...fields }), options);

/** @param {Uint8Array} prefix On a narrow screen, an open key would hide the directory. */
const enter = (prefix) => go({ prefix, from: null, search: "", ...(narrow() && { key: null, isNew: false }) });

/** @param {import("./listing.js").Row} row */
function openRow(row) {
	if (row.count) enter(row.key);
	else go({ key: row.key, revision: 0, compare: 0 });
}

function up() {
	const { prefix } = state.route.place;
	if (!prefix.length) return;
	focusAfterRead = show(prefix);
	enter(parent(prefix));
}

/** @param {Uint8Array | null} from */
function turnTo(from) {
	focusAfterRead = "";
	go({ from });
}

/** Says why the serving member's keys may not be the cluster's. They are read without a quorum. */
function freshness() {
	const { asked, members, answers } = state.cluster;
	if (!asked) return "This member was removed from the cluster, so its keys may be stale.";
	const stale = "so these keys may be stale";
	if (!Number(asked.leader)) return `${asked.name} has no leader, ${stale}.`;
	if (members.find((m) => m.id === asked.leader)?.silent) return `${asked.name} cannot reach its leader, ${stale}.`;
	const { replica } = diagnosis().value?.members?.find((m) => m.id === BigInt(asked.id).toString(16)) ?? {};
	if (replica) return `${asked.name} is a replica, ${stale}. Lag: ${replica.summary}.`;
	// Revisions that the others have applied since the previous status are only in flight.
	const behind = Math.max(0, ...(answers.at(-2)?.members.map((m) => m.revision) ?? [])) - asked.revision;
	return behind > 0 ? `${asked.name} is ${plural(behind, "revision")} behind, ${stale}.` : "";
}

/**
 * Moves the focus and the list when a key is opened or closed.
 * @param {Place | undefined} before
 * @param {Place} place
 * @param {boolean} hadFocus The panel had it.
 */
function followKey(before, place, hadFocus) {
	const [previous, key] = [before?.key, place.key].map((bytes) => (bytes ? show(bytes) : ""));
	if (before?.isNew && $("key").hidden && hadFocus) $("new").focus();
	if (previous === key) return;
	const { write } = state;
	if (write && show(write.key) === previous) dismissWrite();
	if (key) revealKey();
	if (key && narrow() && !state.draft) {
		$("key").focus({ preventScroll: true });
		scrollTo(0, 0);
	}
	if (!$("key").hidden || !hadFocus) return;
	if (drawn.page) list.focus(previous);
	else focusAfterRead = previous; // its row does not exist yet
}

/** Brings the open key's row into view, even if it is not on the first page of its directory. */
function revealKey() {
	const { prefix, key, from, search } = state.route.place;
	const onLaterPage = key && !from && !search && drawn.page?.next && order(key, drawn.page.next) >= 0;
	if (onLaterPage && same(parent(key), prefix)) go({ from: key }, { replace: true });
	else list.revealSelected();
}

/** @param {Place} place */
function drawList(place) {
	const { prefix, from, search, key } = place;
	const load = ({ signal, report }) =>
		readPage(place, state.access.readable, signal, (searched, total) =>
			report(`Searched ${number(searched)} of ${plural(total, "key")} …`),
		);
	const input = placeLink({ prefix, from, search });
	const isLongSearch = search && drawn.input === input && drawn.page?.count > repeatedSearchKeysMax;
	const version = isLongSearch ? state.queries.get("keys")?.version : storeVersion();
	const read = query("keys", input, load, { version });
	const { value: page, error } = read;
	const isFirst = page && (!drawn.page || drawn.input !== input);
	// While the next page loads, the rows stay, dimmed and with the focus.
	if (page ? page !== drawn.page : error) list.setRows(page?.rows ?? [], prefix.lastIndexOf(slash) + 1, !isFirst);
	Object.assign(drawn, { page, input });
	list.element.ariaBusy = String(isTyping() || (!page && !error));
	const sizes = drawSizes(place, page);
	if (page) list.draw(key && show(key), sizes);

	let found = page ? summary(place, page) + asOf(read) : (read.progress ?? "Loading …");
	if (error) found = error.denied ? "You may not read these keys." : failure(read, "list keys");
	text($("found"), isTyping() ? "Loading …" : found);
	$("found").classList.toggle("wrong", Boolean(error));
	$("first").hidden = !from;
	$("previous").hidden = !from || !previousPages.has(show(from));
	$("next").hidden = !page?.next;
	if (!isFirst) return;
	tell(found);
	if (!from) previousPages.clear();
	if (focusAfterRead !== null) list.focus(focusAfterRead);
	else if (key && !list.hasFocus) revealKey();
	focusAfterRead = null;
}

/** Changes whenever the list may have changed. */
const storeVersion = () => `${state.cluster.asked?.revision} ${state.authState};`;

/** @param {import("./query.js").Query<unknown>} read */
function asOf({ version, readAt, running, due, options }) {
	// A query that is repeated gets the new version as soon as it is due.
	const isWaiting = !running && (due > performance.now() || options.version === version);
	const isOutdated = isWaiting && !version.startsWith(storeVersion());
	return isOutdated && Date.now() - readAt > ageMaxMs ? `, as of ${clock(readAt)}` : "";
}

/**
 * @param {Place} place
 * @param {Page} page
 */
function summary({ prefix, from, search }, { rows, next, count, restricted }) {
	const keys = plural(count, "key");
	const isPart = Boolean(from || next);
	const limit = restricted ? "You may not read all keys here. " : "";
	if (restricted && !count) return `${limit}No readable key has this prefix`;
	if (search && !isPart) return `${limit}${rows.length} of ${keys} match`;
	if (search) return `${limit}${keys}, of which this page shows ${rows.length} that match`;
	const listed = rows.reduce((n, row) => n + (row.count ?? 1), 0);
	if (count) return `${limit}${keys}${isPart ? `, of which this page shows ${number(listed)}` : ""}`;
	return prefix.length ? "No key has this prefix" : "There are no keys yet";
}

/**
 * @param {Place} place
 * @param {Page} [page]
 * @returns {import("./sizes.js").Sizes | undefined}
 */
function drawSizes({ prefix, search }, page) {
	const canScan = state.access.admin && prefix.length <= keyBytesMax && page?.count !== 0;
	const isAutomatic = page?.count <= automaticKeysMax;
	const known = state.queries.get("sizes");
	const isKnown = known?.input === JSON.stringify(show(prefix));
	let read = {};
	if (canScan && (isAutomatic || isKnown || scannedPrefix === show(prefix))) {
		let version = storeVersion();
		if (isKnown && (!isAutomatic || known.version?.startsWith(version))) version = known.version;
		// A result from the server's cache may be older than the revision, so the scan is repeated.
		if (isKnown && isAutomatic && known.value?.isCached) version = storeVersion() + known.readAt;
		const options = { version, restMs: 2000, restFactor: 100 };
		read = query("sizes", show(prefix), ({ signal }) => scanSizes(prefix, signal), options);
		scannedPrefix = null;
	}
	let total = read.running ? "computing sizes …" : "";
	if (read.value) total = `${size(read.value.total)} with history${asOf(read)}`;
	if (read.error) total = failure(read, "compute sizes");
	text($("total"), page && !search ? total : "");
	$("scan").hidden = !canScan || !page || Boolean(search || read.running) || (isAutomatic && !read.error);
	return read.value;
}

/** @param {Uint8Array} prefix */
function drawCrumbs(prefix) {
	const all = prefix.length ? [...ancestors(prefix), prefix] : [prefix];
	const crumb = (i) => {
		const name = i ? keyLabel(all[i].subarray(all[i - 1].length), 60) : "All keys";
		const current = i === all.length - 1 && "location";
		return element("a", { href: placeLink({ prefix: all[i] }), "aria-current": current }, name);
	};
	const first = Math.max(1, all.length - crumbsMax);
	const rest = all.slice(first).map((_, i) => crumb(first + i));
	update($("crumbs"), crumb(0), first > 1 && element("span", {}, "…"), ...rest);
	$("up").hidden = !prefix.length;
}
