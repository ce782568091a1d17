// The sizes of a directory's entries, from the call behind "balsa top". It scans all keys with the prefix.

import { fromBase64, letters, same, toBase64 } from "/live/bytes.js";
import { call } from "/live/calls.js";

/** Above this many keys, sizes are computed only on request. */
export const automaticKeysMax = 250_000;
/** The server truncates longer keys, and rejects longer prefixes. */
const keyBytesMax = 1024;
/** The server omits entries with less than this fraction of the total. */
const shareMin = 1 / 1000;
/** Sizes are kept for this many times as long as their scan took, which bounds the load of an open page. */
const keepFactor = 100;
const keepMsMin = 2000;
const timeoutMs = 300_000;

export class Sizes {
	/** @type {number | undefined} Of all keys with the prefix. It is undefined until a scan has finished. */
	total;
	scanning = false;
	/** Why the last scan failed. */
	error = "";

	/** @type {Map<string, {bytes?: string, keys?: string, key?: boolean}>} */
	#entries = new Map();
	#revision = -1;
	#expires = 0;
	#abort = new AbortController();

	/** @param {Uint8Array} prefix */
	constructor(prefix) {
		this.prefix = prefix;
	}

	/** @param {number} revision The store's. */
	outdated(revision) {
		return !this.scanning && revision !== this.#revision && performance.now() >= this.#expires;
	}

	/** @param {number} revision The store's. */
	async scan(revision) {
		if (this.prefix.length > keyBytesMax) return;
		const began = performance.now();
		this.scanning = true;
		try {
			const signal = AbortSignal.any([this.#abort.signal, AbortSignal.timeout(timeoutMs)]);
			// At depth 1 the server would group keys such as web-1 and web-2, and report neither.
			const response = await call("balsa/space", { prefix: toBase64(this.prefix), depth: 2 }, signal);
			const [total, ...entries] = response.prefixes;
			this.total = Number(total.bytes ?? 0);
			this.#entries = new Map(entries.map((e) => [letters(fromBase64(e.prefix)), e]));
			this.#revision = Number(response.age_ms ?? 0) > performance.now() - began ? -1 : revision; // cached
			this.#expires = performance.now() + Math.max(keepMsMin, keepFactor * (performance.now() - began));
			this.error = "";
		} catch (error) {
			this.error = error.message;
			this.#expires = Infinity; // only the user retries
		}
		this.scanning = false;
	}

	/** Stops a scan, also on the server. */
	cancel() {
		this.#abort.abort();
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
