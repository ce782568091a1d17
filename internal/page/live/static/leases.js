// The Leases tab: one page of the leases with their TTLs, and the keys of the open lease.

import { fromBase64 } from "/live/bytes.js";
import { call, leaseHex } from "/live/calls.js";
import { clock } from "/live/dates.js";
import { keyLink, leaseLink } from "/live/links.js";
import { navigate } from "/live/navigation.js";
import { mapConcurrently, query, reload } from "/live/query.js";
import { setState, state } from "/live/state.js";
import { Pager, failure, keyLabel, narrow, number, plural, properties, update } from "/live/widgets.js";
import { $, element, text } from "/static/dom.js";

/**
 * @typedef {object} Lease
 * @property {string} id In hexadecimal.
 * @property {number} granted The TTL in seconds. It is 0 if the lease does not exist.
 * @property {number} ttl The remaining seconds. They do not count down here: the holder may have renewed the lease.
 * @property {number} count The number of attached keys. It is -1 if the user may not read all of them.
 * @property {string[]} keys In base64.
 */

/** The API lists all leases in one response. A longer list is reloaded only on request. */
const polledLeasesMax = 10_000;
const listPath = "#tab=leases";

const pager = new Pager(25, setState);
const keyPager = new Pager(100, setState);

/** @type {Map<string, string>} When the keys of a lease were denied. Asking again would fill the audit log. */
const deniedAt = new Map();
/** The ID of the lease that is drawn. */
let selected = "";

/** @param {HTMLElement} section */
export function start(section) {
	const detail = element(
		"article",
		{ id: "lease", class: "detail", tabindex: "-1", hidden: true },
		element(
			"header",
			{},
			element("h2", { id: "lease-title" }),
			element("button", { click: () => navigate(listPath), "aria-label": "Close this lease" }, "Close"),
		),
		element("p", { id: "lease-problem", class: "wrong" }),
		element("div", { id: "lease-ttl" }),
		element("ul", { id: "lease-keys", "aria-label": "Attached keys" }),
		keyPager.element,
	);
	const placeholder = element("p", { class: "placeholder" }, "Select a lease to see its keys.");
	section.append(element("div", { class: "panes" }, master(), detail, placeholder));
}

export function draw() {
	const id = state.route.params.get("lease") ?? "";
	const previous = selected;
	selected = /^[0-9a-f]{1,16}$/i.test(id) ? id.toLowerCase().padStart(16, "0") : "";
	const hadFocus = $("lease").contains(document.activeElement);
	$("lease").hidden = !selected;
	if (selected !== previous) keyPager.reset();
	drawList();
	if (selected) drawLease(selected);
	if (selected === previous) return;
	if (selected && narrow()) $("lease").focus();
	if (!selected && hadFocus) ($("lease-rows").querySelector(`[href$="${previous}"]`) ?? $("lease-filter")).focus();
}

function master() {
	const input = () => {
		pager.reset();
		setState();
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
			element("span", { id: "lease-count" }),
			element("span", { id: "lease-error", class: "wrong" }),
			element("button", { id: "lease-reload", class: "minor", click: () => reload("leases") }, "Reload"),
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

function drawList() {
	const load = async () => ((await call("lease/leases")).leases ?? []).map((l) => leaseHex(l.ID));
	const isLong = state.queries.get("leases")?.value?.length > polledLeasesMax;
	const list = query("leases", null, load, { restMs: 2000, version: isLong ? "long" : undefined });
	const ids = list.value ?? [];
	const part = $("lease-filter").value.trim().toLowerCase();
	const matches = part ? ids.filter((id) => id.includes(part)) : ids;
	const page = pager.slice(matches);
	const loadRows = ({ signal }) =>
		mapConcurrently(page, signal, async (id) => {
			const { keys, ...rest } = await readLease(id);
			return { ...rest, keys: keys.slice(0, 1) };
		});
	// The rows are matched by ID, so those that remain need not disappear whenever a lease is granted or expires.
	const rows = query("lease rows", [part, pager.first], loadRows, { restMs: 1500 });
	const known = new Map(rows.value?.map((l) => [l.id, l]));
	drawRows(page.map((id) => known.get(id) ?? { id, keys: [] }));

	const all = plural(ids.length, "lease");
	let count = part ? `${number(matches.length)} of ${all} match` : all;
	if (isLong) count += `, as of ${clock(list.readAt)}`;
	if (!ids.length) count = list.error ? "" : list.value ? "There are no leases." : "Loading …";
	text($("lease-count"), list.error?.denied ? deniedText : count);
	text($("lease-error"), list.error?.denied ? "" : failure(list, "list leases") || failure(rows, "read TTLs"));
	$("lease-reload").hidden = !isLong && !list.error?.denied;
}

const deniedText =
	"You may not list leases: that needs read permission on the keys of all leases. " +
	"To see the lease of a key, open the key and follow its link.";

/**
 * @param {string} id
 * @returns {Promise<Lease>}
 */
async function readLease(id) {
	const withKeys = deniedAt.get(id) !== state.authState;
	try {
		const ID = String(BigInt.asIntN(64, BigInt(`0x${id}`)));
		const { TTL = 0, grantedTTL = 0, keys = [] } = await call("lease/timetolive", { ID, keys: withKeys });
		return { id, granted: Number(grantedTTL), ttl: Number(TTL), keys, count: withKeys ? keys.length : -1 };
	} catch (error) {
		if (!error.denied || !withKeys) throw error;
		deniedAt.set(id, state.authState);
		return readLease(id);
	}
}

/** @param {Partial<Lease>[]} rows Those that are not read yet have only an ID. */
function drawRows(rows) {
	const row = (l) =>
		element(
			"tr",
			{ "aria-current": l.id === selected && "true" },
			element(
				"td",
				{},
				element("a", { href: leaseLink(l.id) }, l.id),
				element("small", {}, l.keys.length ? keyLabel(fromBase64(l.keys[0])) : ""),
			),
			element("td", {}, l.granted ? remaining(l) : l.granted === 0 ? "expired" : "…"),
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

/** @param {string} id */
function drawLease(id) {
	const read = query("lease", id, () => readLease(id), { restMs: 900 });
	const link = (key) => element("li", {}, element("a", { href: keyLink(key) }, keyLabel(key)));
	text($("lease-title"), `Lease ${id}`);
	text($("lease-problem"), failure(read, "read the lease"));
	update($("lease-keys"), ...keyPager.slice(read.value?.keys ?? []).map((key) => link(fromBase64(key))));
	update($("lease-ttl"), (read.value || !read.error) && leaseFacts(read.value));
}

/** @param {Lease} [lease] */
function leaseFacts(lease) {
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
	const seconds = Math.max(0, l.ttl);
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
