// Sums and ranks the members' responses to /v3/balsa/requests. Nothing here touches the page.

import { fromBase64, letters } from "/live/bytes.js";

/**
 * @typedef {object} Usage One member's response. It omits zeros, and has 64-bit integers as strings.
 * @property {string} member_id
 * @property {Record<string, any>[]} [clients]
 * @property {Record<string, any>[]} [prefixes] The first one is the total of all keys.
 *
 * @typedef {object} Client
 * @property {string} name
 * @property {string} prefix The busiest one, escaped by the server. It is empty if the client has used no keys.
 * @property {Figures} figures
 *
 * @typedef {object} Prefix
 * @property {Uint8Array} bytes
 * @property {boolean} isKey
 * @property {Figures} figures
 *
 * @typedef {Record<string, number>} Figures By the names of their fields in usage.proto.
 */

/**
 * A client ranks by its largest share of these amounts, or of the sum over all clients if that is more. They are those
 * of diagnosis.SortClients: with others, the console and "balsa top" would name different clients as the busiest.
 */
const rankedFrom = { requests: 100, traffic: 1e6, scanned_keys: 10_000, refusals: 1, memory_bytes: 10e6 };
const clientFields = [...Object.keys(rankedFrom), "streams"];
const prefixFields = ["traffic", "scanned_keys", "reads", "writes"];

/** The share of the total that a prefix, or a single key, needs to be listed. */
const prefixShareMin = 0.005;
const keyShareMin = 0.05;

/** @type {(fields: string[], entries: Record<string, any>[]) => Figures} */
const sum = (fields, entries) =>
	Object.fromEntries(fields.map((field) => [field, entries.reduce((n, e) => n + Number(e[field] ?? 0), 0)]));

/** @type {(figures: Figures, totals: Figures) => number} */
const largestShare = (figures, totals) =>
	Math.max(...Object.entries(totals).map(([field, total]) => (total ? figures[field] / total : 0)));

/**
 * @param {Usage[]} responses
 * @returns {Client[]} The busiest first.
 */
export function busiestClients(responses) {
	const entries = responses
		.flatMap((response) => response.clients ?? [])
		.map((c) => ({ name: c.name ?? "", prefix: c.busiest_prefix ?? "", figures: sum(clientFields, [c]) }));
	const sums = sum(clientFields, entries.map((e) => e.figures));
	const totals = Object.fromEntries(
		Object.entries(rankedFrom).map(([field, least]) => [field, Math.max(least, sums[field])]),
	);
	/** @type {(a: Client, b: Client) => number} */
	const byRank = (a, b) =>
		largestShare(b.figures, totals) - largestShare(a.figures, totals) || a.name.localeCompare(b.name);
	// The entries are sorted first, so that a client's prefix is the one from the member where the client is busiest.
	const clients = [...Map.groupBy(entries.sort(byRank), (e) => e.name)].map(([name, own]) => ({
		name,
		prefix: own.find((e) => e.prefix)?.prefix ?? "",
		figures: sum(clientFields, own.map((e) => e.figures)),
	}));
	return clients.sort(byRank);
}

/**
 * Selects prefixes by their largest share in any column, so that one with many scans and few bytes is not left out.
 * @param {Usage[]} responses
 * @param {number} limit
 * @returns {Prefix[]} The total and up to limit prefixes, most bytes first. It is empty if no key was used.
 */
export function busiestPrefixes(responses, limit) {
	const entries = responses.flatMap((response) => response.prefixes ?? []);
	const all = [...Map.groupBy(entries, (e) => e.prefix ?? "")].map(([base64, own]) => ({
		bytes: fromBase64(base64),
		isKey: own.every((e) => e.key),
		figures: sum(prefixFields, own),
	}));
	const total = all.find((p) => !p.bytes.length);
	if (!total || !Object.values(total.figures).some(Boolean)) return [];
	/** @param {Prefix} p */
	const share = (p) => largestShare(p.figures, total.figures);
	const busy = all.filter((p) => p !== total && share(p) >= (p.isKey ? keyShareMin : prefixShareMin));
	// Without this filter, the load on /a/b/c/ would take three rows with equal figures.
	const distinct = busy.filter((p) => !busy.some((other) => accountsFor(other, p)));
	const listed = distinct.sort((a, b) => share(b) - share(a)).slice(0, limit);
	return [total, ...listed.sort((a, b) => b.figures.traffic - a.figures.traffic)];
}

/** @type {(child: Prefix, parent: Prefix) => boolean} Reports whether a longer prefix has all of another's load. */
const accountsFor = (child, parent) =>
	!parent.isKey &&
	child.bytes.length > parent.bytes.length &&
	prefixFields.every((field) => child.figures[field] === parent.figures[field]) &&
	letters(child.bytes).startsWith(letters(parent.bytes));
