// The sizes of a directory's entries, from the call behind "balsa top". It scans all keys with the prefix.

import { fromBase64, letters, same, toBase64 } from "/live/bytes.js";
import { call } from "/live/calls.js";

/** Above this many keys, sizes are computed only on request. */
export const automaticKeysMax = 250_000;
/** The server truncates longer keys, and rejects longer prefixes. */
export const keyBytesMax = 1024;
/** The server omits entries with less than this fraction of the total. */
const shareMin = 1 / 1000;
const timeoutMs = 300_000;

/**
 * @param {Uint8Array} prefix
 * @param {AbortSignal} signal Stops the scan, also on the server.
 */
export async function scanSizes(prefix, signal) {
	const began = performance.now();
	const limited = AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)]);
	// At depth 1 the server would group keys such as web-1 and web-2, and report neither.
	const response = await call("balsa/space", { prefix: toBase64(prefix), depth: 2 }, limited);
	return new Sizes(prefix, response.prefixes, Number(response.age_ms ?? 0) > performance.now() - began);
}

export class Sizes {
	/** @type {Map<string, {bytes?: string, keys?: string, key?: boolean}>} */
	#entries;

	/**
	 * @param {Uint8Array} prefix
	 * @param {{prefix?: string, bytes?: string}[]} entries The first one is the total.
	 * @param {boolean} isCached The server has returned an earlier scan.
	 */
	constructor(prefix, [total, ...entries], isCached) {
		this.prefix = prefix;
		this.isCached = isCached;
		this.total = Number(total.bytes ?? 0);
		this.#entries = new Map(entries.map((e) => [letters(fromBase64(e.prefix)), e]));
	}

	/**
	 * @param {import("./listing.js").Row} row
	 * @returns {{bytes: number, exact: boolean} | null} The size, or an upper bound for a small directory.
	 */
	of({ key, count }) {
		if (!this.total || key.length >= keyBytesMax || same(key, this.prefix)) return null;
		const entry = this.#entries.get(letters(key));
		if (count && entry) return { bytes: Number(entry.bytes ?? 0), exact: true };
		// The server merges the key "user" with the group of user1 and user2.
		if (entry?.key && entry.keys === "1") return { bytes: Number(entry.bytes), exact: true };
		const bound = this.total * shareMin;
		// A directory that has more bytes of keys than the bound was created after the scan.
		return count && count * key.length < bound ? { bytes: bound, exact: false } : null;
	}
}
