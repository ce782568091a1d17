// The calls of the page. They are etcd's, in JSON, with bytes in base64 and large numbers as strings.

import { fromBase64, toBase64 } from "/live/bytes.js";
import { login } from "/live/session.js";

// signedInUser returns the name of the user who has signed in, or "".
export const signedInUser = () => login.user;

let secret = ""; // of the page's link, if the server wants one

// takeSecret takes the secret out of the address, which people show to others. The tab keeps it for the next load.
function takeSecret() {
	const given = /^#secret=(\w+)/.exec(location.hash)?.[1];
	if (given) history.replaceState(null, "", location.pathname);
	secret = given ?? secret;
	try {
		secret ||= sessionStorage.getItem("secret") ?? "";
		if (secret) sessionStorage.setItem("secret", secret);
	} catch {
		// This browser lets pages keep nothing.
	}
}

takeSecret();
addEventListener("hashchange", takeSecret);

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
}

// patience is how long an answer may take, in milliseconds: a server that was cut off says nothing at all.
const patience = 8000;

// call makes a unary call. A signal replaces the default timeout.
export const call = async (method, request = {}, signal) => (await send(method, [request], signal)).json();

/**
 * Makes a unary call that the serving member relays to another one. rpcinfo/relay.go lists the methods that allow it.
 * @param {string} id The member's, in decimal.
 * @param {string} method
 * @param {object} request
 * @param {AbortSignal} [signal]
 */
export async function callMember(id, method, request, signal) {
	const headers = { "Grpc-Metadata-Balsa-Member": BigInt(id).toString(16) };
	return (await send(method, [request], signal, headers)).json();
}

// send returns an answer as soon as it begins. Only a stream takes several requests.
async function send(method, requests, signal = AbortSignal.timeout(patience), headers = {}) {
	const answer = await fetch("/live/v3/" + method, {
		method: "POST",
		headers: {
			"Content-Type": "application/json",
			...(login.token && { Authorization: login.token }),
			...(secret && { "Balsa-Page-Secret": secret }),
			...headers,
		},
		body: requests.map((r) => JSON.stringify(r)).join(""),
		signal,
	});
	if (answer.ok) return answer;
	const words = await answer.text();
	let message = words.trim();
	try {
		message = JSON.parse(words).message ?? message;
	} catch {
		// It is plain text.
	}
	throw new Refusal(message.replace(/^(etcdserver|balsa): /, ""), answer.status);
}

export async function signIn(name, password) {
	login.token = login.user = "";
	login.token = (await call("auth/authenticate", { name, password })).token;
	login.user = name;
}

/** Returns the members' states, and a text that changes with every change of users, roles or permissions. */
export async function members() {
	const answer = await send("balsa/members", [{}]);
	return { states: await answer.json(), authState: answer.headers.get("Grpc-Metadata-Balsa-Auth-State") };
}

// stream yields the responses of a call that has many, one in each line.
async function* stream(method, ...requests) {
	const reader = (await send(method, requests)).body.pipeThrough(new TextDecoderStream()).getReader();
	try {
		for (let rest = ""; ;) {
			const { value, done } = await reader.read();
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

// change puts or deletes a key, if nobody has changed it since a revision; 0: if there is none. It reports whether it
// did.
export async function change(key, revision, operation) {
	const answer = await call("kv/txn", {
		compare: [{ target: "MOD", result: "EQUAL", key: toBase64(key), mod_revision: String(revision) }],
		success: [operation],
	});
	return Boolean(answer.succeeded);
}

export const put = (key, revision, value) =>
	change(key, revision, {
		// Without ignore_lease a key that people edit would lose its lease, and never end.
		request_put: { key: toBase64(key), value: toBase64(value), ignore_lease: revision > 0 },
	});

export const remove = (key, revision) => change(key, revision, { request_delete_range: { key: toBase64(key) } });
