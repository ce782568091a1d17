// Reads the revisions of a key. etcd's API has no history: it says what a key was at a revision, and so what it was
// right before each change. Only a watch tells of deletions.

import { deletions, range } from "/live/calls.js";

/**
 * @typedef {object} Version
 * @property {number} revision
 * @property {boolean} [gone] The key was deleted at this revision.
 * @property {boolean} [orBefore] The key did not exist at this revision, and its deletion was not found.
 * @property {Uint8Array} [value] Only from readVersion: the values of a long history may be gigabytes.
 * @property {number} [version]
 * @property {number} [created]
 * @property {string} [lease]
 *
 * @typedef {object} History
 * @property {number} revision The store's, up to which all changes are known.
 * @property {Version[]} versions The newest first. There is at least one.
 * @property {string} end Why there are no older ones, or "" if readOlder may find some.
 */

const stepsMax = 10; // revisions that are looked up at a time
const followMax = 50; // new revisions that are looked up unasked
const versionsMax = 200;
export const complete = "No older revisions.";
const compacted = "Older history was compacted.";
const full = `Only the last ${versionsMax} revisions are listed.`;

/** @param {History} history Reports whether the key is missing, and nothing says that it ever existed. */
export const neverSeen = ({ versions }) => versions.every((v) => v.gone);

/**
 * @param {Uint8Array} key
 * @param {History | undefined} known
 * @param {number} atLeast A revision that the store is known to have reached.
 * @returns {Promise<History>}
 */
export async function readHistory(key, known, atLeast) {
	const { kvs: found, revision } = await readCurrent(key, Math.max(atLeast, known?.revision ?? 0), true);
	if (known && revision < known.revision) return readHistory(key, undefined, 0); // the cluster was restored
	const since = known?.revision ?? 0;
	if (revision === since) return known;
	// A search for deletions reads the store's history. A key that exists is shown without waiting for that.
	const search = Boolean(known) || !found.length;
	const end = await lookBack(key, found, { now: revision, since, search, steps: known ? followMax : stepsMax });
	if (!found.length && !known?.versions[0].gone) found.push({ gone: true, orBefore: true, revision });
	const news = found.filter((v) => v.revision > since);
	if (!news.length) return { ...known, revision };
	// If the new revisions do not reach back to the known ones, a joined list would hide the gap.
	if (!known || end !== complete) return limited({ revision, versions: news, end });
	return limited({ revision, versions: [...news, ...(neverSeen(known) ? [] : known.versions)], end: known.end });
}

/**
 * @param {Uint8Array} key
 * @param {History} known
 * @returns {Promise<History>}
 */
export async function readOlder(key, known) {
	const versions = [...known.versions];
	const end = await lookBack(key, versions);
	return limited({ ...known, versions, end });
}

/**
 * Reads what a key was at a revision.
 * @param {Uint8Array} key
 * @param {number} revision 0 for the current one.
 * @param {Version[]} versions The known history.
 * @param {number} atLeast See readHistory.
 * @returns {Promise<Version | null>} Null if the revision was compacted.
 */
export async function readVersion(key, revision, versions, atLeast) {
	const version = ({ kvs }, at) => kvs[0] ?? { gone: true, orBefore: true, revision: at };
	if (!revision) {
		const response = await readCurrent(key, atLeast, false);
		return version(response, response.revision);
	}
	const listed = versions.find((v) => v.revision === revision);
	if (listed?.gone) return listed;
	// After a compaction an old value can still be read, at the last revision at which it was the key's.
	const next = versions.findLast((v) => v.revision > revision && !v.orBefore);
	for (const at of [revision, next ? next.revision - 1 : 0]) {
		try {
			const found = version(await range(key, undefined, { revision: at }), revision);
			if (at === revision || (!found.gone && found.revision <= revision)) return found;
		} catch (error) {
			if (!error.compacted) throw error;
		}
	}
	return null;
}

/**
 * Reads without a quorum, unless that gives an older state than the page has seen, as it can behind a load balancer.
 * @param {Uint8Array} key
 * @param {number} atLeast
 * @param {boolean} keys_only
 */
async function readCurrent(key, atLeast, keys_only) {
	const response = await range(key, undefined, { keys_only });
	return response.revision >= atLeast ? response : range(key, undefined, { keys_only, serializable: false });
}

/** @type {(history: History) => History} */
const limited = (history) =>
	history.versions.length > versionsMax
		? { ...history, versions: history.versions.slice(0, versionsMax), end: full }
		: history;

/**
 * Appends earlier versions, back to the revision since. Without any versions, the key is missing at the revision now.
 * @param {Uint8Array} key
 * @param {Version[]} versions
 * @param {{now?: number, since?: number, search?: boolean, steps?: number}} [options]
 * @returns {Promise<string>} Why there are no more, if that is known.
 */
async function lookBack(key, versions, { now, since = 0, search = true, steps = stepsMax } = {}) {
	let deleted;
	for (let i = 0; i < steps; i++) {
		const last = versions.at(-1);
		const before = last ? last.revision - 1 : now;
		if (before <= since) return complete;
		let earlier;
		try {
			if (last && last.version !== 1) {
				earlier = (await range(key, undefined, { revision: before, keys_only: true })).kvs[0];
			} else if (search) {
				deleted ??= await deletions(key, since + 1, before, steps);
				const revision = deleted.revisions.findLast((at) => at <= before);
				if (!revision) return deleted.compacted ? compacted : complete;
				earlier = { gone: true, revision };
			}
		} catch (error) {
			if (error.compacted) return compacted;
			// After an error, the search of all history would start again each second.
			if (error.isTimeout && !since) return "The search for older revisions timed out.";
			throw error;
		}
		if (!earlier) break;
		versions.push(earlier);
	}
	return "";
}
