// URL fragments that link to keys, prefixes and leases.

import { parse, same, show } from "/live/bytes.js";

const slash = 0x2f;

/**
 * @typedef {object} Place What the Keys tab shows.
 * @property {Uint8Array} prefix The listed prefix.
 * @property {Uint8Array | null} [key] The open key.
 * @property {Uint8Array | null} [from] The first key of the page, unless it is the first page.
 * @property {string} [search] A substring, escaped like a key.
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
export function placeLink({ prefix, key, from, search }) {
	const params = new URLSearchParams(key ? {} : { tab: "keys" });
	if (key ? !same(prefix, parent(key)) : prefix.length) params.set("in", show(prefix));
	if (from) params.set("from", show(from));
	if (search) params.set("find", search);
	if (key) params.set("key", show(key));
	return `#${params}`.replaceAll("%2F", "/");
}

/** @returns {Place} The place that the URL names. */
export function currentPlace() {
	const params = new URLSearchParams(location.hash.slice(1));
	const bytes = (name) => (params.has(name) ? parse(params.get(name)) : null);
	const key = params.get("key") ? bytes("key") : null;
	const prefix = bytes("in") ?? (key ? parent(key) : new Uint8Array(0));
	return { prefix, key, from: bytes("from"), search: params.get("find") ?? "" };
}

/** @param {Uint8Array} key */
export const keyLink = (key) => placeLink({ prefix: parent(key), key });

/** @param {string} id In hexadecimal. */
export const leaseLink = (id) => `#tab=leases&lease=${id}`;
