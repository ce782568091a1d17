// Decodes the protobuf wire format without a schema, like protoc --decode_raw.

import { asText, decode } from "/live/bytes.js";

/**
 * @typedef {object} Field
 * @property {number} number
 * @property {bigint | Uint8Array} value An integer, or the content of a length-delimited field.
 *
 * @typedef {Record<number, [name: string, fields?: Schema]>} Schema The names of the known fields.
 */

const depthMax = 24; // deeper messages are shown as bytes
const fieldNumberMax = 2 ** 29 - 1;
const wireType = { varint: 0, fixed64: 1, bytes: 2, fixed32: 5 };

/**
 * @param {Uint8Array} bytes
 * @returns {Field[] | null} Null if the message is truncated or malformed.
 */
export function decodeMessage(bytes) {
	let at = 0;
	const take = (n) => {
		if (n > bytes.length - at) throw new RangeError("truncated");
		return bytes.subarray(at, (at += n));
	};
	const varint = () => {
		for (let n = 0n, shift = 0n; shift < 70n && at < bytes.length; shift += 7n) {
			n |= BigInt(bytes[at] & 0x7f) << shift;
			if (bytes[at++] < 0x80) return BigInt.asIntN(64, n);
		}
		throw new RangeError("invalid varint");
	};
	const unsigned = () => Number(BigInt.asUintN(64, varint()));
	const fixed = (n) => take(n).reduceRight((sum, byte) => (sum << 8n) | BigInt(byte), 0n);
	const readers = {
		[wireType.varint]: varint,
		[wireType.fixed64]: () => fixed(8),
		[wireType.bytes]: () => take(unsigned()),
		[wireType.fixed32]: () => fixed(4),
	};
	const fields = [];
	try {
		while (at < bytes.length) {
			const tag = unsigned();
			const number = Math.floor(tag / 8);
			if (number < 1 || number > fieldNumberMax || !readers[tag % 8]) return null;
			fields.push({ number, value: readers[tag % 8]() });
		}
	} catch (error) {
		if (error instanceof RangeError) return null;
		throw error;
	}
	return fields;
}

/**
 * Prints a message in the text format, with numbers in place of unknown field names.
 * @param {Field[]} fields
 * @param {Schema} [schema]
 * @param {number} [depth]
 * @returns {Generator<import("./formats.js").Token>}
 */
export function* messageTokens(fields, schema = {}, depth = 0) {
	const indent = "  ".repeat(depth);
	for (const { number, value } of fields) {
		const [name = String(number), inner] = schema[number] ?? [];
		yield [indent + name, "property"];
		const nested = typeof value !== "bigint" && depth < depthMax && (inner || !isPrintable(value));
		const message = nested ? decodeMessage(value) : null;
		if (message?.length) {
			yield [" {\n"];
			yield* messageTokens(message, inner, depth + 1);
			yield [`${indent}}\n`];
		} else {
			yield* [[": "], scalar(value), ["\n"]];
		}
	}
}

/**
 * Many short strings also parse as messages. A message nearly always has a control character in a tag or a length.
 * @param {Uint8Array} bytes
 */
const isPrintable = (bytes) => bytes.every((byte) => byte >= 0x20) && decode(bytes) !== null;

/**
 * @param {bigint | Uint8Array} value
 * @returns {import("./formats.js").Token}
 */
function scalar(value) {
	if (typeof value === "bigint") return [String(value), "number"];
	const text = asText(value);
	if (text !== null) return [JSON.stringify(text), "string"];
	return ["0x" + Array.from(value, (byte) => byte.toString(16).padStart(2, "0")).join(""), "literal"];
}
