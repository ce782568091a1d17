// The permissions of the signed-in user. Knowing them lets the tabs avoid requests that the server would reject.
// When the user loses one, the page forgets all that it has read.

import { after, fromBase64, order, successor } from "/live/bytes.js";
import { call } from "/live/calls.js";
import { restart } from "/live/session.js";
import { setState, state } from "/live/state.js";

/**
 * @typedef {object} Span A range of keys.
 * @property {Uint8Array} from Inclusive.
 * @property {Uint8Array} end Exclusive. As in etcd's API, a single zero byte means that there is no upper bound.
 *
 * @typedef {Span & {type: "READ" | "WRITE" | "READWRITE"}} Permission
 *
 * @typedef {object} Access
 * @property {boolean} admin The user has the root role, or authentication is off.
 * @property {Span[]} readable Sorted and disjoint.
 * @property {Span[]} writable Likewise.
 * @property {boolean} [unknown] The roles could not be read, so the user may be an administrator after all.
 */

const retryMs = 30_000;
const everything = [{ from: new Uint8Array(0), end: new Uint8Array(1) }];
const unrestricted = { admin: true, readable: everything, writable: everything };
const unknown = { admin: false, readable: everything, writable: everything, unknown: true };

/** @type {string | undefined} The state of authentication that the permissions belong to. */
let loadedAt;
let retryDue = 0;

/** @type {(spans: Span[], key: Uint8Array) => boolean} */
const contains = (spans, key) => spans.some(({ from, end }) => order(from, key) <= 0 && precedes(key, end));

/** @param {Uint8Array} key */
export const mayRead = (key) => contains(state.access.readable, key);

/** @param {Uint8Array} key The console's writes compare the key's revision, which is a read. */
export const mayWrite = (key) => mayRead(key) && contains(state.access.writable, key);

/**
 * Loads the permissions again if they may have changed. If the user may have lost one, it restarts the page. The tabs
 * must wait for it, or they could read under a permission that it never sees.
 * @param {string} authState
 */
export async function followAccess(authState) {
	const { user, access: current } = state;
	if (!user) return setState({ access: unrestricted });
	if (authState !== loadedAt) {
		const fresh = await load(user).catch(() => unknown);
		if (loadedAt !== undefined && !includes(fresh, current)) await restart({ keepLogin: true });
		loadedAt = authState;
		setState({ access: fresh });
	} else if (current.unknown && performance.now() > retryDue) {
		// Nobody waits: without a quorum, that would hold up the status for seconds.
		load(user).then(
			(fresh) => {
				// What was read without known permissions may exceed them.
				if (!fresh.admin) restart({ keepLogin: true });
				else if (authState === loadedAt) setState({ access: fresh });
			},
			() => {},
		);
	} else return;
	retryDue = performance.now() + retryMs;
}

/** @type {(a: Access, b: Access) => boolean} Reports whether a certainly allows all that b may allow. */
function includes(a, b) {
	if (a.admin) return true;
	if (a.unknown || b.unknown || b.admin) return false;
	return b.readable.every((span) =>
		a.readable.some(({ from, end }) => order(from, span.from) <= 0 && !endsBefore(end, span.end)),
	);
}

/**
 * @param {string} user
 * @returns {Promise<Access>}
 */
async function load(user) {
	const roles = (await call("auth/status")).enabled ? await rolesOf(user) : ["root"];
	if (roles.includes("root")) return unrestricted;
	const permissions = (await Promise.all(roles.map(permissionsOf))).flat();
	const except = (type) => merge(permissions.filter((p) => p.type !== type));
	return { admin: false, readable: except("WRITE"), writable: except("READ") };
}

/**
 * @param {string} name
 * @returns {Promise<string[]>}
 */
export const rolesOf = async (name) => (await call("auth/user/get", { name })).roles ?? [];

/**
 * @param {string} role
 * @returns {Promise<Permission[]>}
 */
export async function permissionsOf(role) {
	const { perm = [] } = await call("auth/role/get", { role });
	return perm.map(({ permType = "READ", key, range_end }) => {
		const from = fromBase64(key);
		return { type: permType, from, end: range_end ? fromBase64(range_end) : successor(from) };
	});
}

/** @param {Uint8Array} end */
export const unbounded = (end) => end.length === 1 && end[0] === 0;

/**
 * Reports whether a key sorts before the end of a span.
 * @param {Uint8Array} key
 * @param {Uint8Array} end
 */
export const precedes = (key, end) => unbounded(end) || order(key, end) < 0;

/** @type {(a: Uint8Array, b: Uint8Array) => boolean} Reports whether one end of a span is before another. */
const endsBefore = (a, b) => !unbounded(a) && precedes(a, b);

/**
 * @param {Span[]} spans
 * @returns {Span[]} Their union.
 */
function merge(spans) {
	const merged = [];
	for (const { from, end } of spans.toSorted((a, b) => order(a.from, b.from))) {
		const last = merged.at(-1);
		if (!last || !precedes(from, last.end)) merged.push({ from, end });
		else if (endsBefore(last.end, end)) last.end = end;
	}
	return merged;
}

/**
 * Returns the parts of spans that have a prefix, from a key on.
 * @param {Span[]} spans
 * @param {Uint8Array} prefix
 * @param {Uint8Array} [first]
 * @returns {Span[]}
 */
export function clip(spans, prefix, first = prefix) {
	const limit = after(prefix);
	return spans
		.map(({ from, end }) => ({
			from: [from, prefix, first].sort(order).at(-1),
			end: endsBefore(end, limit) ? end : limit,
		}))
		.filter(({ from, end }) => precedes(from, end));
}
