// The Clients tab: the busiest clients and prefixes, summed over the members as in "balsa top".

import { encode } from "/live/bytes.js";
import { callMember } from "/live/calls.js";
import { size } from "/live/cluster.js";
import { clock } from "/live/dates.js";
import { keyLink, placeLink } from "/live/links.js";
import { mapConcurrently, query } from "/live/query.js";
import { state } from "/live/state.js";
import { busiestClients, busiestPrefixes } from "/live/usage.js";
import { keyLabel, number, update } from "/live/widgets.js";
import { $, element, text } from "/static/dom.js";

/**
 * @typedef {{id: string, name: string, silent?: string}} Member An entry of /v3/balsa/members.
 * @typedef {{member: Member, usage?: import("./usage.js").Usage, error?: Error & {denied?: boolean}}} Result
 * @typedef {[heading: string, field: string, format: (n: number) => string]} Column
 */

const rowsMax = 20; // of each table; the less busy ones are omitted
/** One slow member delays the figures of all others. */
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
}

export function draw() {
	const { admin, unknown } = state.access;
	const options = { restMs: 1500, restFactor: 1 };
	const { value: results, error, readAt } = admin ? query("clients", null, load, options) : {};
	const served = results?.filter((r) => r.usage) ?? [];
	const failures = error?.message ?? describeFailures(results ?? []);
	text($("usage-error"), failures && !error?.denied ? `Failed to read the clients of ${failures}.` : "");
	const isStale = Boolean(results) && Date.now() - readAt > staleMs;
	text($("usage-stale"), isStale ? `These figures are stale: they are from ${clock(readAt)}.` : "");
	$("usage").classList.toggle("stale", isStale);
	$("usage").hidden = !results;
	update($("client-rows"), ...clientRows(served.map((r) => r.usage)));
	update($("prefix-rows"), ...prefixRows(served.map((r) => r.usage)));

	const names = served.map((r) => r.member.name).join(", ");
	let note = [error ? "" : "Loading …"];
	if (results) note = [`The figures cover ${names} only.`];
	if (results?.length === served.length) note = [`The figures cover all members (${names}).`];
	if (!admin || error?.denied) {
		note = ["You may not list clients and their keys: that needs the ", element("code", {}, "root"), " role."];
	}
	if (unknown) note = ["Failed to read your roles, which needs a quorum. The console will try again."];
	update($("usage-note"), ...note);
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

/** @type {import("./query.js").Load<Result[]>} At least one result has figures. */
async function load({ signal }) {
	const results = await mapConcurrently(state.cluster.members, signal, (member) => ask(member, signal));
	const denied = results.find((result) => result.error?.denied);
	if (denied) throw denied.error;
	if (!results.some((result) => result.usage)) throw new Error(describeFailures(results));
	return results;
}

/** @param {Result[]} results */
const describeFailures = (results) =>
	results.flatMap(({ member, error }) => (error ? [`${member.name} (${error.message})`] : [])).join(", ");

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
		return { member, error };
	}
}

/** @param {import("./usage.js").Usage[]} usages */
function clientRows(usages) {
	const clients = busiestClients(usages);
	const notes = [
		"Averages over 4 seconds. The client with the largest share of any resource is first.",
		clients.length > rowsMax && `Only the ${rowsMax} busiest clients are listed.`,
		"A client is an address, with its user if it has one. Programs that share both count as one, this console too.",
	];
	const note = clients.length ? notes.filter(Boolean).join(" ") : "No client was active in the last 4 seconds.";
	text($("client-note"), note);
	return clients.slice(0, rowsMax).map(({ name, prefix, figures }) => {
		const busiest = prefix ? element("code", {}, keyLabel(encode(prefix))) : element("small", {}, "no keys");
		return element(
			"tr",
			{},
			element("th", { scope: "row" }, keyLabel(encode(name))),
			element("td", { "data-label": "Busiest prefix" }, busiest),
			...cells(clientColumns, figures),
		);
	});
}

/** @param {import("./usage.js").Usage[]} usages */
function prefixRows(usages) {
	const prefixes = busiestPrefixes(usages, rowsMax);
	const note =
		"Averages over 10 seconds. Bytes are written values, responses and watch events. " +
		"Only the busiest prefixes are listed, and each includes the longer ones below it.";
	text($("prefix-note"), prefixes.length ? note : "No key was read or written in the last 10 seconds.");
	return prefixes.map(({ bytes, isKey, figures }) => {
		const href = isKey ? keyLink(bytes) : placeLink({ prefix: bytes });
		const name = bytes.length ? element("a", { href }, element("code", {}, keyLabel(bytes))) : "All keys";
		return element("tr", {}, element("th", { scope: "row" }, name), ...cells(prefixColumns, figures));
	});
}

/** @type {(columns: Column[], figures: import("./usage.js").Figures) => HTMLElement[]} */
const cells = (columns, figures) =>
	columns.map(([heading, field, format]) =>
		element("td", { class: "figure", "data-label": heading }, format(figures[field])),
	);
