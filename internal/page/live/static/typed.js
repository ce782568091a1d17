// How typed text becomes bytes. Nothing is interpreted unless the user, or a value that needs it, selects escapes.

import { asText, encode, escapedPieces, hex, invalidEscape, parse, show, textPieces } from "/live/bytes.js";
import { plural } from "/live/widgets.js";

/**
 * @typedef {object} Typed
 * @property {string} text A text area has only LF as line break.
 * @property {"text" | "crlf" | "escapes"} encoding
 */

export const encodingNames = { text: "Text", crlf: "Text with CRLF", escapes: "Escapes" };

const previewBytes = 32;
const namedMax = 5; // invisible characters

/**
 * Returns the simplest text from which toBytes makes the same bytes again.
 * @param {Uint8Array} bytes
 * @param {"key" | "value"} kind A key is typed on one line.
 * @returns {Typed}
 */
export function toTyped(bytes, kind) {
	const text = asText(bytes);
	if (kind === "key") {
		const isPlain = escapedPieces(bytes).every(([piece, style]) => !style || piece === "\\u{20}");
		return isPlain ? { text, encoding: "text" } : { text: show(bytes), encoding: "escapes" };
	}
	if (text !== null && !text.includes("\r")) return { text, encoding: "text" };
	if (text !== null && isCRLF(text)) return { text: text.replaceAll("\r\n", "\n"), encoding: "crlf" };
	const withLineBreaks = show(bytes).replace(/\\[\\n]/g, (escape) => (escape === "\\n" ? "\n" : escape));
	return { text: withLineBreaks, encoding: "escapes" };
}

/** @param {string} text Reports whether it has line breaks, and only those of Windows. */
export const isCRLF = (text) => text.includes("\r\n") && !/\r(?!\n)|(?<!\r)\n/.test(text);

/**
 * @param {Typed} typed
 * @returns {{bytes?: Uint8Array, error?: string}} One of the two.
 */
export function toBytes({ text, encoding }) {
	if (!text.isWellFormed()) return { error: "UTF-8 cannot store half of a surrogate pair. Delete it." };
	if (encoding !== "escapes") return { bytes: encode(encoding === "crlf" ? text.replaceAll("\n", "\r\n") : text) };
	const invalid = invalidEscape(text);
	if (invalid) return { error: `${invalid} is not an escape. Use \\\\, \\n, \\r, \\t, \\xff or \\u{202e}.` };
	return { bytes: parse(text) };
}

/**
 * Says what will be stored, and names what the field does not show.
 * @param {Typed} typed
 */
export function describe(typed) {
	const { text, encoding } = typed;
	const { bytes, error } = toBytes(typed);
	if (error) return error;
	if (!bytes.length) return "Empty.";
	const length = plural(bytes.length, "byte");
	if (encoding === "escapes") {
		const part = bytes.length > previewBytes ? `, of which the first ${previewBytes} are` : ":";
		return `${length}${part} ${Array.from(bytes.subarray(0, previewBytes), hex).join(" ")}`;
	}
	const invisible = [...new Set(textPieces(text, true).flatMap(([piece, style]) => (style ? [piece] : [])))];
	const more = invisible.length > namedMax ? ` and ${invisible.length - namedMax} more` : "";
	const notes = [
		`${length}, stored as typed.`,
		text.includes("\\") && "A backslash is an ordinary character.",
		text.includes("\n") && `Line breaks are ${encoding === "crlf" ? "CRLF" : "LF"}.`,
		...edges(text),
		invisible.length && `Has invisible characters: ${invisible.slice(0, namedMax).join(" ")}${more}.`,
	];
	return notes.filter(Boolean).join(" ");
}

/**
 * Names the white space at both ends of a text.
 * @param {string} text
 * @returns {string[]}
 */
export function edges(text) {
	const names = { " ": "a space", "\t": "a tab", "\n": "a line break", "\ufeff": "a byte order mark" };
	const [first, last] = [names[text[0]], names[text.at(-1)]];
	return [first && `Starts with ${first}.`, last && `Ends with ${last}.`].filter(Boolean);
}
