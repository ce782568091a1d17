// The calls of the page. They are etcd's, in JSON, with bytes in base64 and large numbers as strings.

import { fromBase64, toBase64 } from "/live/bytes.js";
import { secret } from "/live/secret.js";
import { state } from "/live/state.js";

// Refusal is an answer that says no.
export class Refusal extends Error {
	constructor(message, status) {
		super(message);
		this.status = status;
	}

	// who: the server wants to know who asks.
	get who() {
		return /user name is empty|invalid auth token|revision of auth store is old/.test(this.message);
	}

	// link: the server wants the secret of the page's link.
	get link() {
		return /needs the secret/.test(this.message);
	}

	get denied() {
		return /permission denied/.test(this.message);
	}

	get compacted() {
		return /has been compacted/.test(this.message);
	}

	// isRejection: the request had no effect. After a timeout or a server's error, it may have had one.
	get isRejection() {
		return this.status >= 400 && this.status < 500 && this.status !== 408 && this.status !== 499;
	}
}

/**
 * Throws a failure of the network in words that all browsers share.
 * @param {Error} cause
 * @returns {never}
 */
function noResponse(cause) {
	const isTimeout = cause.name === "TimeoutError";
	const message = isTimeout ? "the request timed out" : "no complete response arrived";
	throw Object.assign(new Error(message, { cause }), { isTimeout });
}

// patience is how long an answer may take, in milliseconds: a server that was cut off says nothing at all.
const patience = 8000;

// call makes a unary call. A signal replaces the default timeout.
export const call = async (method, request = {}, signal) =>
	(await send(method, [request], signal)).json().catch(noResponse);

/** @returns {Promise<{edit: boolean}>} What the server lets the page do. */
export const allowed = async () => (await fetch("/live/may", { signal: AbortSignal.timeout(patience) })).json();

/**
 * Makes a unary call that the serving member relays to another one. rpcinfo/relay.go lists the methods that allow it.
 * @param {string} id The member's, in decimal.
 * @param {string} method
 * @param {object} request
 * @param {AbortSignal} [signal]
 */
export async function callMember(id, method, request, signal) {
	const headers = { "Grpc-Metadata-Balsa-Member": BigInt(id).toString(16) };
	return (await send(method, [request], signal, headers)).json().catch(noResponse);
}

// send returns an answer as soon as it begins. Only a stream takes several requests.
async function send(method, requests, signal = AbortSignal.timeout(patience), headers = {}) {
	const answer = await fetch("/live/v3/" + method, {
		method: "POST",
		headers: {
			"Content-Type": "application/json",
			...(state.token && { Authorization: state.token }),
			...(secret && { "Balsa-Page-Secret": secret }),
			...headers,
		},
		body: requests.map((r) => JSON.stringify(r)).join(""),
		signal,
	}).catch(noResponse);
	if (answer.ok) return answer;
	const words = await answer.text().catch(noResponse);
	let message = words.trim() || `HTTP status ${answer.status}`;
	try {
		message = JSON.parse(words).message ?? message;
	} catch {
		// It is plain text.
	}
	throw new Refusal(message.replace(/^(etcdserver|balsa): /, ""), answer.status);
}

/** Returns the members' states, and a text that changes with every change of users, roles or permissions. */
export async function members() {
	const answer = await send("balsa/members", [{}]);
	return { states: await answer.json(), authState: answer.headers.get("Grpc-Metadata-Balsa-Auth-State") ?? "" };
}

// stream yields the responses of a call that has many, one in each line.
async function* stream(method, ...requests) {
	const reader = (await send(method, requests)).body.pipeThrough(new TextDecoderStream()).getReader();
	try {
		for (let rest = ""; ;) {
			const { value, done } = await reader.read().catch(noResponse);
			if (done) throw new Refusal("the response was truncated");
			const lines = (rest + value).split("\n");
			rest = lines.pop();
			for (const line of lines) {
				const { result, error } = JSON.parse(line);
				if (error) throw new Refusal(error.message);
				yield result;
			}
		}
	} finally {
		reader.cancel().catch(() => {}); // it may have failed already
	}
}

// deletions returns the last revisions from one to another at which a key was deleted, and whether a part of that time
// was compacted. Only a watch tells them. The answer to the request for progress comes after all that is past.
export async function deletions(key, from, to, limit) {
	let revisions = [];
	if (from > to) return { revisions };
	const create_request = { key: toBase64(key), start_revision: from, filters: ["NOPUT"] };
	for await (const r of stream("watch", { create_request }, { progress_request: {} })) {
		if (r.compact_revision) {
			const kept = Math.max(from + 1, Number(r.compact_revision));
			return { ...(await deletions(key, kept, to, limit)), compacted: true };
		}
		if (r.canceled) throw new Refusal(r.cancel_reason);
		if (r.created) continue;
		const told = (r.events ?? []).map((e) => Number(e.kv.mod_revision));
		revisions = revisions.concat(told.filter((at) => at <= to)).slice(-limit);
		if (!told.length || told.at(-1) >= to) return { revisions };
	}
}

/**
 * Returns the first change of a key from one revision to another, if there is one. The value of a deletion is null.
 * @param {Uint8Array} key
 * @param {number} from
 * @param {number} to The member must have applied it.
 * @returns {Promise<{revision?: number, value?: Uint8Array | null, compacted?: boolean} | undefined>}
 */
export async function firstChange(key, from, to) {
	if (from > to) return;
	const create_request = { key: toBase64(key), start_revision: from };
	for await (const r of stream("watch", { create_request }, { progress_request: {} })) {
		if (r.compact_revision) return { compacted: true };
		if (r.canceled) throw new Refusal(r.cancel_reason);
		if (r.created) continue;
		const [{ type, kv } = {}] = r.events ?? [];
		if (kv) return { revision: Number(kv.mod_revision), value: type === "DELETE" ? null : fromBase64(kv.value) };
		// Behind a load balancer, this may be a member that has not applied the change yet.
		if (Number(r.header.revision) < to) throw new Refusal("the member is behind");
		return;
	}
}

// leaseHex formats a decimal lease ID as the command line does.
export const leaseHex = (id) => BigInt.asUintN(64, BigInt(id)).toString(16).padStart(16, "0");

// range reads keys from one to another; without end, a single one. What is old by a moment will do where people look.
export async function range(key, end, options = {}) {
	const answer = await call("kv/range", {
		// etcd has no empty key: a single zero is the first one.
		key: toBase64(key.length ? key : new Uint8Array(1)),
		range_end: end && toBase64(end),
		serializable: true,
		...options,
	});
	return {
		more: Boolean(answer.more),
		count: Number(answer.count ?? 0),
		revision: Number(answer.header.revision),
		kvs: (answer.kvs ?? []).map((kv) => ({
			key: fromBase64(kv.key),
			value: fromBase64(kv.value),
			revision: Number(kv.mod_revision),
			created: Number(kv.create_revision),
			version: Number(kv.version),
			lease: kv.lease && leaseHex(kv.lease),
		})),
	};
}

/**
 * Puts or deletes a key, if it is still at a mod revision.
 * @param {Uint8Array} key
 * @param {number} base The mod revision, or 0 if the key must not exist.
 * @param {Uint8Array | null} value Null deletes the key.
 * @returns {Promise<number>} The revision of the change, or 0 if the key was at another one.
 */
export async function change(key, base, value) {
	// Without ignore_lease a key that people edit would lose its lease, and never expire.
	const operation = value
		? { request_put: { key: toBase64(key), value: toBase64(value), ignore_lease: base > 0 } }
		: { request_delete_range: { key: toBase64(key) } };
	const response = await call("kv/txn", {
		compare: [{ target: "MOD", result: "EQUAL", key: toBase64(key), mod_revision: String(base) }],
		success: [operation],
	});
	return response.succeeded ? Number(response.header.revision) : 0;
}
