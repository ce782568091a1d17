// Routes, and the URL fragments that name them.

import { parse, same, show } from "/live/bytes.js";

const slash = 0x2f;

export const tabNames = ["overview", "clients", "keys", "leases", "users"];

/**
 * @typedef {object} Place What the Keys tab shows.
 * @property {Uint8Array} prefix The listed prefix.
 * @property {Uint8Array | null} [key] The open key.
 * @property {Uint8Array | null} [from] The first key of the page, unless it is the first page.
 * @property {string} [search] A substring, escaped like a key.
 * @property {number} [revision] Of the open key. It is 0 for the current one.
 * @property {number} [compare] The revision that the open key is compared with, or 0.
 * @property {boolean} [isNew] The form for a new key is open.
 *
 * @typedef {object} Route
 * @property {string} hash
 * @property {string} tab
 * @property {URLSearchParams} params
 * @property {Place} place
 */

/**
 * Returns the length of the first directory of a key below an offset, or 0 if there is none. A directory has a name, so
 * a leading slash belongs to the name that follows it. The server's Space call splits keys the same way.
 * @param {Uint8Array} key
 * @param {number} offset
 */
export function directoryEnd(key, offset) {
	while (key[offset] === slash) offset++;
	return key.indexOf(slash, offset) + 1;
}

/**
 * Returns the directories that contain a key or a prefix, from the root down.
 * @param {Uint8Array} key
 * @returns {Uint8Array[]}
 */
export function ancestors(key) {
	const all = [key.subarray(0, 0)];
	for (let end = 0; (end = directoryEnd(key, end)) && end < key.length; ) all.push(key.subarray(0, end));
	return all;
}

/** @param {Uint8Array} key */
export const parent = (key) => ancestors(key).at(-1);

/** @param {Place} place */
export function placeLink({ prefix, key, from, search, revision, compare, isNew }) {
	const params = new URLSearchParams(key ? {} : { tab: "keys" });
	if (key ? !same(prefix, parent(key)) : prefix.length) params.set("in", show(prefix));
	if (from) params.set("from", show(from));
	if (search) params.set("find", search);
	if (key) params.set("key", show(key));
	if (key && revision) params.set("rev", revision);
	if (key && compare) params.set("compare", compare);
	if (!key && isNew) params.set("new", "key");
	return `#${params}`.replaceAll("%2F", "/");
}

/**
 * @param {string} hash
 * @returns {Route}
 */
export function parseRoute(hash) {
	const params = new URLSearchParams(hash.slice(1));
	// A link to a key or a prefix need not name the tab.
	const implied = params.has("key") || params.has("in") ? "keys" : "overview";
	const tab = tabNames.find((name) => name === params.get("tab")) ?? implied;
	const bytes = (name) => (params.get(name) ? parse(params.get(name)) : null);
	const number = (name) => (/^\d{1,15}$/.test(params.get(name)) ? Number(params.get(name)) : 0);
	const key = bytes("key");
	const place = {
		prefix: bytes("in") ?? (key && !params.has("in") ? parent(key) : new Uint8Array(0)),
		key,
		from: bytes("from"),
		search: params.get("find") ?? "",
		revision: number("rev"),
		compare: number("compare") === number("rev") ? 0 : number("compare"),
		isNew: !key && params.has("new"),
	};
	return { hash, tab, params, place };
}

/** @param {Uint8Array} key */
export const keyLink = (key) => placeLink({ prefix: parent(key), key });

/** @param {string} id In hexadecimal. */
export const leaseLink = (id) => `#tab=leases&lease=${id}`;
