// The Clients tab: the busiest clients and prefixes, summed over the members as in "balsa top".

import { access } from "/live/access.js";
import { encode, show, visible } from "/live/bytes.js";
import { callMember, signedInUser } from "/live/calls.js";
import { size } from "/live/cluster.js";
import { clock } from "/live/dates.js";
import { keyLink, placeLink } from "/live/links.js";
import { Poller, mapConcurrently } from "/live/poller.js";
import { busiestClients, busiestPrefixes } from "/live/usage.js";
import { number, truncate, update } from "/live/widgets.js";
import { $, element, text } from "/static/dom.js";

/**
 * @typedef {{id: string, name: string, silent?: string}} Member An entry of /v3/balsa/members.
 * @typedef {{member: Member, usage?: import("./usage.js").Usage, error?: Error & {denied?: boolean}}} Result
 * @typedef {[heading: string, field: string, format: (n: number) => string]} Column
 */

const rowsMax = 20; // of each table; the less busy ones are omitted
/** The poller rests for ten times as long as a run took, so a longer timeout would freeze the tab for minutes. */
const timeoutMs = 3000;
const staleMs = 6000;

/** @param {number} n */
const count = (n) => number(n < 10 ? Math.round(10 * n) / 10 : Math.round(n));

/** @type {Column[]} */
const clientColumns = [
	["Requests/s", "requests", count],
	["Bytes/s", "traffic", size],
	["Scanned keys/s", "scanned_keys", count],
	["Memory", "memory_bytes", size],
	["Calls in flight", "streams", count],
	["Refused/s", "refusals", count],
];
/** @type {Column[]} */
const prefixColumns = [
	["Bytes/s", "traffic", size],
	["Scanned keys/s", "scanned_keys", count],
	["Reads/s", "reads", count],
	["Writes/s", "writes", count],
];

const poller = new Poller(2000, load);

/** @type {Member[]} */
let members = [];
/** The user and the reachable members. A change restarts the poller, which may be resting after a timeout. */
let polledState = "";
let staleTimer = 0;

/** @param {HTMLElement} section */
export function start(section) {
	section.append(
		element("p", { id: "usage-note" }, "Loading …"),
		element("p", { id: "usage-error", class: "wrong", role: "alert" }),
		element("p", { id: "usage-stale", class: "caution", role: "status" }),
		element(
			"div",
			{ id: "usage", hidden: true },
			table("client", "Busiest clients", ["Client", "Busiest prefix"], clientColumns),
			table("prefix", "Traffic by prefix", ["Prefix"], prefixColumns),
		),
	);
	// After a token expires, the next user signs in without a reload, and must not see the previous user's tables.
	$("login").addEventListener("submit", () => clear("Loading …"));
}

/**
 * @param {Member} _asked
 * @param {Member[]} all
 */
export function refresh(_asked, all) {
	members = all;
	const state = JSON.stringify([signedInUser(), all.filter((m) => !m.silent).map((m) => m.id)]);
	if (state === polledState) poller.poll();
	else poller.restart();
	polledState = state;
}

/**
 * @param {string} noun
 * @param {string} title
 * @param {string[]} headings Of the columns with text.
 * @param {Column[]} columns
 */
function table(noun, title, headings, columns) {
	const head = element(
		"tr",
		{},
		...headings.map((heading) => element("th", { scope: "col" }, heading)),
		...columns.map(([heading]) => element("th", { scope: "col", class: "figure" }, heading)),
	);
	return element(
		"section",
		{},
		element("h2", {}, title),
		element("p", { id: `${noun}-note`, class: "facts" }),
		element("table", { class: "records" }, element("thead", {}, head), element("tbody", { id: `${noun}-rows` })),
	);
}

/** @param {AbortSignal} signal */
async function load(signal) {
	const { admin, unknown } = access();
	if (unknown) return clear("Failed to read your roles, which needs a quorum. The console will try again.");
	if (!admin) return drawDenied();
	// Only a restart aborts the signal, and its run draws instead.
	const results = await mapConcurrently(members, signal, (member) => ask(member, signal)).catch(() => []);
	if (signal.aborted) return;
	if (results.some((result) => result.error?.denied)) return drawDenied();
	draw(results);
}

/**
 * @param {Member} member
 * @param {AbortSignal} signal
 * @returns {Promise<Result>}
 */
async function ask(member, signal) {
	if (member.silent) return { member, error: new Error(member.silent) };
	try {
		const limited = AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)]);
		const usage = await callMember(member.id, "balsa/requests", {}, limited);
		// Behind a proxy that drops the header, the sums would count one member several times.
		if (usage.member_id !== member.id) return { member, error: new Error("another member responded") };
		return { member, usage };
	} catch (error) {
		return { member, error: error.name === "TimeoutError" ? new Error("the request timed out") : error };
	}
}

function drawDenied() {
	clear("You may not list clients and their keys: that needs the ", element("code", {}, "root"), " role.");
}

/** @param {...(Node | string)} note What is shown instead of the tables. */
function clear(...note) {
	markCurrent();
	update($("usage-note"), ...note);
	text($("usage-error"), "");
	update($("client-rows"));
	update($("prefix-rows"));
	$("usage").hidden = true;
}

function markCurrent() {
	clearTimeout(staleTimer);
	$("usage").classList.remove("stale");
	text($("usage-stale"), "");
}

/** @param {Result[]} results */
function draw(results) {
	const failures = results.filter((r) => r.error).map((r) => `${r.member.name} (${r.error.message})`);
	text($("usage-error"), failures.length ? `Failed to read the clients of ${failures.join(", ")}.` : "");
	const served = results.filter((r) => r.usage);
	if (!served.length) {
		if ($("usage").hidden) update($("usage-note"));
		return;
	}
	const names = served.map((r) => r.member.name).join(", ");
	const scope = failures.length ? `${names} only` : `all members (${names})`;
	update($("usage-note"), `The figures cover ${scope}.`);
	drawClients(busiestClients(served.map((r) => r.usage)).slice(0, rowsMax));
	drawPrefixes(busiestPrefixes(served.map((r) => r.usage), rowsMax));
	$("usage").hidden = false;

	// This needs a timer, because refresh is not called while the serving member is down.
	markCurrent();
	const notice = `These figures are stale: they are from ${clock(Date.now())}.`;
	staleTimer = setTimeout(() => {
		$("usage").classList.add("stale");
		text($("usage-stale"), notice);
	}, staleMs);
}

/** @param {import("./usage.js").Client[]} clients */
function drawClients(clients) {
	const note = "Averages over 4 seconds. The client with the largest share of any resource is first.";
	text($("client-note"), clients.length ? note : "No client was active in the last 4 seconds.");
	const rows = clients.map(({ name, prefix, figures }) => {
		const busiest = prefix ? element("code", {}, truncate(visible(prefix))) : element("small", {}, "no keys");
		return element(
			"tr",
			{},
			element("th", { scope: "row" }, truncate(show(encode(name)))),
			element("td", { "data-label": "Busiest prefix" }, busiest),
			...cells(clientColumns, figures),
		);
	});
	update($("client-rows"), ...rows);
}

/** @param {import("./usage.js").Prefix[]} prefixes */
function drawPrefixes(prefixes) {
	const note = "Averages over 10 seconds. Bytes are written values, responses and watch events.";
	text($("prefix-note"), prefixes.length ? note : "No key was read or written in the last 10 seconds.");
	const rows = prefixes.map(({ bytes, isKey, figures }) => {
		const href = isKey ? keyLink(bytes) : placeLink({ prefix: bytes });
		const name = bytes.length ? element("a", { href }, element("code", {}, truncate(show(bytes)))) : "All keys";
		return element("tr", {}, element("th", { scope: "row" }, name), ...cells(prefixColumns, figures));
	});
	update($("prefix-rows"), ...rows);
}

/** @type {(columns: Column[], figures: import("./usage.js").Figures) => HTMLElement[]} */
const cells = (columns, figures) =>
	columns.map(([heading, field, format]) =>
		element("td", { class: "figure", "data-label": heading }, format(figures[field])),
	);
