// Reads one page of the key list: the entries of a directory, or the results of a search.

import { clip, precedes } from "/live/access.js";
import { after, decode, letters, order, parse, same, successor } from "/live/bytes.js";
import { range } from "/live/calls.js";
import { directoryEnd } from "/live/links.js";

/**
 * @typedef {object} Row
 * @property {Uint8Array} key A key, or the prefix of a directory.
 * @property {number} [count] The number of keys in a directory. A key has none.
 * @property {number} [revision] The mod revision of a key.
 * @property {string} [lease]
 *
 * @typedef {object} Page
 * @property {Row[]} rows
 * @property {Uint8Array | null} next Where the next page starts, if there is one.
 * @property {number} count The number of readable keys with the prefix, on all pages.
 * @property {number} revision All reads of a page use this revision, or its counts would not add up.
 * @property {boolean} restricted The user may read only some keys with the prefix, or none.
 *
 * @typedef {import("./access.js").Span} Span
 */

const rowsMax = 100; // further rows go to the next page
const searchBatch = 5000; // keys per request

/**
 * @param {import("./links.js").Place} place
 * @param {Span[]} readable
 * @param {AbortSignal} signal Stops the reading between two requests.
 * @param {(searched: number, total: number) => void} progress Called during a search.
 * @returns {Promise<Page>}
 */
export async function readPage({ prefix, from, search }, readable, signal, progress) {
	const whole = clip(readable, prefix);
	const complete = whole.length === 1 && same(whole[0].end, after(prefix)) && startsAt(whole[0], prefix);
	const page = { rows: [], next: null, count: 0, revision: 0, restricted: !complete };
	const read = async (key, end, options) => {
		signal.throwIfAborted();
		// A search can outlast a compaction, and needs no consistent counts.
		const response = await range(key, end, { revision: search ? 0 : page.revision, ...options });
		page.revision ||= response.revision;
		return response;
	};
	for (const span of whole) page.count += (await read(span.from, span.end, { count_only: true })).count;
	let searched = 0;
	const onBatch = (n) => progress((searched += n), page.count);
	for (const span of clip(readable, prefix, from ?? prefix)) {
		if (page.next) break;
		if (search) await searchSpan(page, span, prefix, read, matcher(parse(search)), onBatch);
		else await listSpan(page, span, prefix, read);
	}
	return page;
}

/** @type {(span: Span, prefix: Uint8Array) => boolean} A single zero byte is the first possible key. */
const startsAt = (span, prefix) => order(span.from, prefix.length ? prefix : new Uint8Array(1)) <= 0;

/**
 * Adds the entries of a span to a page. It skips the rest of a large directory: the difference between the counts of
 * two responses is the number of keys that were skipped.
 * @param {Page} page
 * @param {Span} span
 * @param {Uint8Array} prefix
 * @param {typeof range} read
 */
async function listSpan(page, span, prefix, read) {
	let unread = 0; // keys of the span after the last response
	let at = span.from;
	while (precedes(at, span.end)) {
		const { kvs, count, more } = await read(at, span.end, { limit: rowsMax + 1, keys_only: true });
		if (unread > count) page.rows.at(-1).count += unread - count;
		if (!kvs.every((kv) => addRow(page, kv, prefix)) || !more) return;
		unread = count - kvs.length;
		const last = page.rows.at(-1);
		at = last.count ? after(last.key) : successor(last.key);
	}
	page.rows.at(-1).count += unread; // the span ends within this directory
}

/**
 * Adds a key to a page, or to its directory's count.
 * @param {Page} page
 * @param {Row} kv
 * @param {Uint8Array} prefix
 * @returns {boolean} False if the page is full.
 */
function addRow(page, kv, prefix) {
	const end = directoryEnd(kv.key, prefix.length);
	const row = end ? { key: kv.key.slice(0, end), count: 1 } : kv;
	const last = page.rows.at(-1);
	if (end && last?.count && same(last.key, row.key)) last.count++;
	else if (page.rows.length < rowsMax) page.rows.push(row);
	else page.next = row.key;
	return !page.next;
}

/**
 * Returns a test for a substring. Text matches in either case, and other bytes match exactly.
 * @param {Uint8Array} substring
 * @returns {(name: Uint8Array) => boolean}
 */
function matcher(substring) {
	const lenient = new TextDecoder("utf-8", { ignoreBOM: true });
	const [exact, folded] = [letters(substring), decode(substring)?.toLowerCase()];
	return (name) => letters(name).includes(exact) || (folded && lenient.decode(name).toLowerCase().includes(folded));
}

/**
 * Adds the keys of a span that contain a substring after the prefix.
 * @param {Page} page
 * @param {Span} span
 * @param {Uint8Array} prefix
 * @param {typeof range} read
 * @param {(name: Uint8Array) => boolean} matches
 * @param {(keys: number) => void} onBatch
 */
async function searchSpan(page, span, prefix, read, matches, onBatch) {
	for (let at = span.from; ; ) {
		const { kvs, more } = await read(at, span.end, { limit: searchBatch, keys_only: true });
		page.rows.push(...kvs.filter((kv) => matches(kv.key.subarray(prefix.length))));
		page.next = page.rows.splice(rowsMax)[0]?.key ?? null;
		if (page.next || !more) return;
		onBatch(kvs.length);
		at = successor(kvs.at(-1).key);
	}
}
