// The Leases tab: one page of the leases with their TTLs, and the keys of the open lease.

import { fromBase64, show } from "/live/bytes.js";
import { call, leaseHex } from "/live/calls.js";
import { keyLink, leaseLink } from "/live/links.js";
import { Poller, mapConcurrently } from "/live/poller.js";
import { Pager, narrow, number, plural, properties, truncate, update } from "/live/widgets.js";
import { $, element, text } from "/static/dom.js";

/**
 * @typedef {object} Lease
 * @property {string} id In hexadecimal.
 * @property {number} granted The TTL in seconds. It is 0 if the lease does not exist.
 * @property {number} expires In the milliseconds of performance.now(). The TTL counts down between two reads.
 * @property {number} count The number of attached keys. It is -1 if the user may not read all of them.
 * @property {string[]} keys In base64.
 */

/** The API lists all leases in one response. A longer list is reloaded only on request. */
const polledLeasesMax = 10_000;
const listPath = "#tab=leases";

const pager = new Pager(25, () => pagePoller.restart());
const keyPager = new Pager(100, drawLease);
const listPoller = new Poller(2000, loadList);
const pagePoller = new Poller(3000, loadPage);
const leasePoller = new Poller(900, loadLease);

/** @type {Set<string>} Leases whose keys the user may not read. Asking again would fill the audit log. */
const denied = new Set();
/** @type {string[]} */
let ids = [];
/** @type {string[]} The IDs that match the filter. */
let matches = [];
/** @type {Lease[]} */
let rows = [];
/** The ID in the URL. */
let selected = "";
/** @type {Lease | null} */
let lease = null;

/** @param {HTMLElement} section */
export function start(section) {
	const detail = element(
		"article",
		{ id: "lease", class: "detail", tabindex: "-1", hidden: true },
		element(
			"header",
			{},
			element("h2", { id: "lease-title" }),
			element("button", { click: () => (location.hash = listPath), "aria-label": "Close this lease" }, "Close"),
		),
		element("div", { id: "lease-ttl" }),
		element("ul", { id: "lease-keys", "aria-label": "Attached keys" }),
		keyPager.element,
	);
	const placeholder = element("p", { class: "placeholder" }, "Select a lease to see its keys.");
	section.append(element("div", { class: "panes" }, master(), detail, placeholder));
	addEventListener("hashchange", () => section.hidden || follow());
	listPoller.restart();
	follow();
}

export function refresh() {
	listPoller.poll();
	if ($("lease-rows").checkVisibility()) pagePoller.poll();
	if (selected) leasePoller.poll();
	drawRows();
}

function master() {
	const input = () => {
		pager.reset();
		applyFilter();
		pagePoller.restart();
	};
	const reload = () => {
		denied.clear();
		listPoller.restart();
	};
	const filter = element("input", { id: "lease-filter", type: "search", spellcheck: "false", input });
	const headings = ["ID", "Remaining", "Granted", "Keys"].map((name) => element("th", { scope: "col" }, name));
	return element(
		"div",
		{ class: "master" },
		element("div", { class: "filters", role: "search" }, element("label", {}, "Lease ID contains", filter)),
		element(
			"p",
			{ class: "tally" },
			element("span", { id: "lease-count" }, "Loading …"),
			element("span", { id: "lease-error", class: "wrong" }),
			element("button", { id: "lease-reload", class: "minor", hidden: true, click: reload }, "Reload"),
		),
		element(
			"table",
			{ class: "records" },
			element("thead", {}, element("tr", {}, ...headings)),
			element("tbody", { id: "lease-rows" }),
		),
		pager.element,
	);
}

function follow() {
	const id = new URLSearchParams(location.hash.slice(1)).get("lease") ?? "";
	selected = /^[0-9a-f]{1,16}$/i.test(id) ? id.toLowerCase().padStart(16, "0") : "";
	lease = null;
	keyPager.reset();
	$("lease").hidden = !selected;
	text($("lease-title"), `Lease ${selected}`);
	drawLease();
	drawRows();
	leasePoller.restart();
	if (selected && narrow()) $("lease").focus();
}

/** @param {AbortSignal} signal */
async function loadList(signal) {
	let error;
	const response = await call("lease/leases").catch((e) => void (error = e));
	if (signal.aborted) return;
	const before = pager.slice(matches).join();
	if (response || error.denied) ids = (response?.leases ?? []).map((l) => leaseHex(l.ID));
	applyFilter();
	if (error) text($("lease-count"), error.denied ? deniedText : `Failed to list leases: ${error.message}.`);
	if (pager.slice(matches).join() !== before) pagePoller.restart();
	const again = !error?.denied && ids.length <= polledLeasesMax;
	$("lease-reload").hidden = again;
	return again;
}

const deniedText =
	"You may not list leases: that needs read permission on the keys of all leases. " +
	"To see the lease of a key, open the key and follow its link.";

function applyFilter() {
	const part = $("lease-filter").value.trim().toLowerCase();
	matches = part ? ids.filter((id) => id.includes(part)) : ids;
	const all = plural(ids.length, "lease");
	const matching = part ? `${number(matches.length)} of ${all} match` : all;
	text($("lease-count"), ids.length ? matching : "There are no leases.");
}

/** @param {AbortSignal} signal */
async function loadPage(signal) {
	try {
		const fresh = await mapConcurrently(pager.slice(matches), signal, async (id) => {
			const { keys, ...rest } = await readLease(id);
			return { ...rest, keys: keys.slice(0, 1) };
		});
		signal.throwIfAborted();
		rows = fresh;
		text($("lease-error"), "");
		drawRows();
	} catch (error) {
		if (!signal.aborted) text($("lease-error"), `failed to read TTLs: ${error.message}`);
	}
}

/** @param {AbortSignal} signal */
async function loadLease(signal) {
	if (!selected) return false;
	try {
		const fresh = await readLease(selected);
		signal.throwIfAborted();
		lease = fresh;
		drawLease();
	} catch (error) {
		if (signal.aborted) return;
		update($("lease-ttl"), element("p", { class: "wrong" }, `Failed to read the lease: ${error.message}.`));
	}
}

/**
 * @param {string} id
 * @returns {Promise<Lease>}
 */
async function readLease(id) {
	const withKeys = !denied.has(id);
	try {
		const ID = String(BigInt.asIntN(64, BigInt(`0x${id}`)));
		const { TTL = 0, grantedTTL = 0, keys = [] } = await call("lease/timetolive", { ID, keys: withKeys });
		const expires = performance.now() + 1000 * Number(TTL);
		return { id, granted: Number(grantedTTL), expires, keys, count: withKeys ? keys.length : -1 };
	} catch (error) {
		if (!error.denied || !withKeys) throw error;
		denied.add(id);
		return readLease(id);
	}
}

function drawRows() {
	const row = (l) =>
		element(
			"tr",
			{ "aria-current": l.id === selected && "true" },
			element(
				"td",
				{},
				element("a", { href: leaseLink(l.id) }, l.id),
				element("small", {}, l.keys.length ? truncate(show(fromBase64(l.keys[0]))) : ""),
			),
			element("td", {}, l.granted ? remaining(l) : "expired"),
			element("td", {}, l.granted ? duration(l.granted) : ""),
			element("td", {}, l.granted && l.count >= 0 ? number(l.count) : ""),
		);
	const body = $("lease-rows");
	const fresh = rows.map(row);
	const sameLeases = body.dataset.ids === rows.map((l) => l.id).join();
	body.dataset.ids = rows.map((l) => l.id).join();
	if (!sameLeases) return update(body, ...fresh);
	// Cell by cell: replacing a link while the mouse button is down would lose the click.
	fresh.forEach((tr, i) => {
		body.rows[i].ariaCurrent = tr.ariaCurrent;
		[...tr.cells].forEach((cell, j) => update(body.rows[i].cells[j], ...cell.childNodes));
	});
}

function drawLease() {
	const link = (key) => element("li", {}, element("a", { href: keyLink(key) }, truncate(show(key))));
	const keys = keyPager.slice(lease?.keys ?? []).map((key) => link(fromBase64(key)));
	update($("lease-keys"), ...keys);
	update($("lease-ttl"), leaseFacts());
}

function leaseFacts() {
	if (!lease) return element("p", { class: "facts" }, "Loading …");
	if (!lease.granted) return element("p", {}, "This lease does not exist. It may have expired or been revoked.");
	return properties([
		["Remaining TTL", remaining(lease)],
		["Granted TTL", duration(lease.granted)],
		["Attached keys", lease.count < 0 ? "You may not read all keys of this lease." : plural(lease.count, "key")],
	]);
}

/** @param {Lease} l */
function remaining(l) {
	const seconds = Math.max(0, Math.ceil((l.expires - performance.now()) / 1000));
	const bar = element("progress", { max: l.granted, value: seconds, "aria-hidden": "true" });
	return element("span", { class: "ttl" }, duration(seconds), bar);
}

/**
 * Formats seconds in their two largest units.
 * @param {number} seconds
 */
function duration(seconds) {
	const parts = [
		[Math.floor(seconds / 86400), "d"],
		[Math.floor(seconds / 3600) % 24, "h"],
		[Math.floor(seconds / 60) % 60, "min"],
		[seconds % 60, "s"],
	];
	const first = parts.findIndex(([n]) => n);
	const shown = parts.slice(first, first + 2).filter(([n]) => n);
	return shown.map((part) => part.join(" ")).join(" ") || "0 s";
}
