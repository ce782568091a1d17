// Recognizes the values that kube-apiserver stores: protobuf in an envelope, JSON, and encrypted data.
//
//	"k8s\0" runtime.Unknown{1: TypeMeta{1: apiVersion, 2: kind}, 2: object{1: ObjectMeta, ...}}
//	"k8s:enc:" provider ":" version ":" key name ":" ciphertext

import { encode, letters, show } from "/live/bytes.js";
import { decodeMessage, messageTokens } from "/live/protobuf.js";

/**
 * @typedef {object} Summary All strings are escaped like keys.
 * @property {string} apiVersion
 * @property {string} kind
 * @property {string} name
 * @property {string} namespace
 * @property {string} uid
 * @property {string} created
 * @property {string} deleted
 * @property {string[]} owners
 * @property {string[]} labels
 *
 * @typedef {import("./protobuf.js").Field} Field
 */

const itemsMax = 50; // further labels and owners are only counted
const stringBytesMax = 400; // longer strings are truncated; valid names and labels are shorter

const time = { 1: ["seconds"], 2: ["nanos"] };
const pair = { 1: ["key"], 2: ["value"] };
const owner = { 1: ["kind"], 3: ["name"], 4: ["uid"], 5: ["apiVersion"], 6: ["controller"], 7: ["blockOwnerDeletion"] };
const managedFields = {
	1: ["manager"],
	2: ["operation"],
	3: ["apiVersion"],
	4: ["time", time],
	6: ["fieldsType"],
	7: ["fieldsV1", { 1: ["raw"] }],
	8: ["subresource"],
};
const objectMeta = {
	1: ["name"],
	2: ["generateName"],
	3: ["namespace"],
	4: ["selfLink"],
	5: ["uid"],
	6: ["resourceVersion"],
	7: ["generation"],
	8: ["creationTimestamp", time],
	9: ["deletionTimestamp", time],
	10: ["deletionGracePeriodSeconds"],
	11: ["labels", pair],
	12: ["annotations", pair],
	13: ["ownerReferences", owner],
	14: ["finalizers"],
	17: ["managedFields", managedFields],
};

/**
 * @param {Uint8Array} value
 * @returns {{summary: Summary, tokens: () => Iterable<import("./formats.js").Token>} | null}
 */
export function protobufObject(value) {
	if (letters(value.subarray(0, 4)) !== "k8s\0") return null;
	const envelope = decodeMessage(value.subarray(4));
	const type = child(envelope, 1);
	const object = child(envelope, 2);
	const meta = child(object, 1);
	if (!meta || !string(type, 2)) return null;
	const summary = {
		apiVersion: string(type, 1),
		kind: string(type, 2),
		name: string(meta, 1),
		namespace: string(meta, 3),
		uid: string(meta, 5),
		created: timestamp(child(meta, 8)),
		deleted: timestamp(child(meta, 9)),
		labels: listed(values(meta, 11), (label) => joined(label, 1, "=", 2)),
		owners: listed(values(meta, 13), (reference) => joined(reference, 1, "/", 3)),
	};
	return { summary, tokens: () => messageTokens(object, { 1: ["metadata", objectMeta] }) };
}

/**
 * @param {object} json
 * @returns {Summary | null}
 */
export function jsonSummary({ apiVersion, kind, metadata: meta }) {
	const field = (s) => (typeof s === "string" ? escape(encode(s)) : "");
	if (!field(apiVersion) || !field(kind) || !field(meta?.name)) return null;
	const items = (x) => (x && typeof x === "object" ? Object.entries(x) : []);
	return {
		apiVersion: field(apiVersion),
		kind: field(kind),
		name: field(meta.name),
		namespace: field(meta.namespace),
		uid: field(meta.uid),
		created: field(meta.creationTimestamp),
		deleted: field(meta.deletionTimestamp),
		labels: listed(items(meta.labels), ([name, value]) => `${field(name)}=${field(value)}`),
		owners: listed(items(meta.ownerReferences), ([, ref]) => `${field(ref?.kind)}/${field(ref?.name)}`),
	};
}

/**
 * @param {Uint8Array} value
 * @returns {{provider: string, key: string} | null} How a value is encrypted at rest, if it is.
 */
export function encryption(value) {
	const match = /^k8s:enc:(?:(\w+):(v\d+):([!-9;-~]+):)?/.exec(letters(value.subarray(0, stringBytesMax)));
	return match && { provider: match[1] ? `${match[1]} ${match[2]}` : "", key: match[3] ?? "" };
}

/** @type {(bytes: Uint8Array) => string} */
const escape = (bytes) => show(bytes.subarray(0, stringBytesMax)) + (bytes.length > stringBytesMax ? "…" : "");

/** @type {(message: Field[] | null, number: number) => Uint8Array[]} The values of a length-delimited field. */
const values = (message, number) =>
	(message ?? []).filter((f) => f.number === number && typeof f.value !== "bigint").map((f) => f.value);

/** @type {(message: Field[] | null, number: number) => string} */
const string = (message, number) => escape(values(message, number).at(-1) ?? new Uint8Array(0));

/** @type {(message: Field[] | null, number: number) => Field[] | null} */
const child = (message, number) => values(message, number).slice(-1).map(decodeMessage)[0] ?? null;

/** @type {(encoded: Uint8Array, first: number, separator: string, second: number) => string} Two string fields. */
function joined(encoded, first, separator, second) {
	const message = decodeMessage(encoded);
	return string(message, first) + separator + string(message, second);
}

/** @type {<T>(items: T[], describe: (item: T) => string) => string[]} */
function listed(items, describe) {
	const shown = items.slice(0, itemsMax).map(describe);
	return items.length > itemsMax ? [...shown, `and ${items.length - itemsMax} more`] : shown;
}

/** @param {Field[] | null} message A metav1.Time. */
function timestamp(message) {
	const seconds = message?.findLast((f) => f.number === 1)?.value;
	if (typeof seconds !== "bigint") return "";
	return new Date(Number(seconds) * 1000).toJSON()?.replace(".000Z", "Z") ?? "";
}
