// Keys and values are bytes. Here they become text for people, and text becomes bytes.

const strict = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const encoder = new TextEncoder();

export function fromBase64(s = "") {
	const binary = atob(s);
	return new Uint8Array(binary.length).map((_, i) => binary.charCodeAt(i));
}

// letters returns a string with a letter for each byte.
export function letters(bytes) {
	let s = "";
	for (let i = 0; i < bytes.length; i += 4096) s += String.fromCharCode(...bytes.subarray(i, i + 4096));
	return s;
}

export const toBase64 = (bytes) => btoa(letters(bytes));

// decode returns the text that bytes are in UTF-8, or null.
export function decode(bytes) {
	try {
		return strict.decode(bytes);
	} catch {
		return null;
	}
}

export const encode = (s) => encoder.encode(s);

const short = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };
const escaped = (c) => short[c] ?? `\\u{${c.codePointAt(0).toString(16)}}`;

// asText returns the text of bytes, or null if they are binary.
export function asText(bytes) {
	const text = decode(bytes);
	// eslint-disable-next-line no-control-regex
	return text === null || /[\0-\x08\x0e-\x1f]/.test(text) ? null : text;
}

// An emoji may contain joiners and variation selectors, which are part of its picture. The lookahead is only for speed.
const emoji = /(?=\p{Extended_Pictographic}|[#*0-9]\ufe0f)(\p{RGI_Emoji})/v.source;
/** What nobody sees, or what makes a browser show other text in another order. */
const controls = /[\p{C}--[\n\t]]|[\u2028\u2029]/v.source;
/** What else would let two texts look the same. */
const lookalikes = /\p{Default_Ignorable_Code_Point}|[\p{Z}--[ ]]/v.source;

const unseenInText = new RegExp(`${emoji}|${controls}`, "gv");
const unseenInStrictText = new RegExp(`${emoji}|${controls}|${lookalikes}`, "gv");
const unseenInKey = new RegExp(`${emoji}|${controls}|${lookalikes}|[\\n\\t]|^ | $`, "gv");

/** @typedef {[text: string, style?: "escape"]} Piece An escape stands for a character or a byte that is not visible. */

/**
 * @param {string} text
 * @param {RegExp} unseen
 * @returns {Piece[]}
 */
function split(text, unseen) {
	const pieces = [];
	let at = 0;
	for (const { 0: found, 1: isEmoji, index } of text.matchAll(unseen)) {
		if (isEmoji) continue;
		pieces.push([text.slice(at, index)], [escaped(found), "escape"]);
		at = index + found.length;
	}
	return [...pieces, [text.slice(at)]].filter(([piece]) => piece);
}

/**
 * @param {string} text
 * @param {boolean} isStrict Also escapes characters that only look like others, such as a no-break space.
 */
export const textPieces = (text, isStrict) => split(text, isStrict ? unseenInStrictText : unseenInText);

/**
 * @param {Uint8Array} bytes A key, or any other bytes.
 * @returns {Piece[]}
 */
export function escapedPieces(bytes) {
	const whole = decode(bytes);
	if (whole !== null) return split(whole, unseenInKey);
	const pieces = [];
	let run = "";
	for (let i = 0; i < bytes.length;) {
		const n = bytes[i] < 0x80 ? 1 : bytes[i] < 0xe0 ? 2 : bytes[i] < 0xf0 ? 3 : 4;
		const letter = decode(bytes.subarray(i, i + n));
		if (letter === null) pieces.push(split(run, unseenInKey), [[`\\x${hex(bytes[i])}`, "escape"]]);
		run = letter === null ? "" : run + letter;
		i += letter === null ? 1 : n;
	}
	return [...pieces, split(run, unseenInKey)].flat();
}

/** @param {Uint8Array} bytes Returns text from which parse makes the same bytes again. */
export const show = (bytes) =>
	escapedPieces(bytes)
		.map(([text, style]) => (style ? text : text.replaceAll("\\", "\\\\")))
		.join("");

/** @param {number} byte */
export const hex = (byte) => byte.toString(16).padStart(2, "0");

/** Matches an escape, text without a backslash, or else a backslash with the character after it. */
const escapes = /\\x(\p{AHex}{2})|\\u\{(\p{AHex}{1,6})\}|\\([nrt\\])|[^\\]+|\\.?/gsu;

/** @param {string} point In hexadecimal. */
function character(point) {
	const n = parseInt(point, 16);
	return n <= 0x10ffff && (n < 0xd800 || n > 0xdfff) ? String.fromCodePoint(n) : "";
}

/**
 * @param {string} s
 * @returns {string | undefined} The first backslash that does not start an escape, with what follows it.
 */
export function invalidEscape(s) {
	for (const [all, byte, point, letter] of s.matchAll(escapes)) {
		if (all[0] === "\\" && !byte && !letter && !character(point)) return all;
	}
}

/** @param {string} s Text with escapes. An invalid one stands for itself. */
export function parse(s) {
	const parts = [];
	const meant = { n: "\n", r: "\r", t: "\t", "\\": "\\" };
	for (const [all, byte, point, letter] of s.matchAll(escapes)) {
		parts.push(byte ? [parseInt(byte, 16)] : encode(meant[letter] || character(point) || all));
	}
	const bytes = new Uint8Array(parts.reduce((n, p) => n + p.length, 0));
	let at = 0;
	for (const p of parts) {
		bytes.set(p, at);
		at += p.length;
	}
	return bytes;
}

// dump shows bytes that are no text: their place, their values, and the letters among them.
export function dump(bytes, offset = 0) {
	const lines = [];
	for (let i = 0; i < bytes.length; i += 16) {
		const row = [...bytes.subarray(i, i + 16)];
		const printable = row.map((b) => (b >= 0x20 && b < 0x7f ? String.fromCharCode(b) : "·")).join("");
		lines.push(`${(offset + i).toString(16).padStart(6, "0")}  ${row.map(hex).join(" ").padEnd(47)}  ${printable}`);
	}
	return lines.join("\n");
}

// join returns a followed by b.
export function join(a, b) {
	const all = new Uint8Array(a.length + b.length);
	all.set(a);
	all.set(b, a.length);
	return all;
}

// after returns the first key that comes after all keys with a prefix. A single zero stands for the end of all keys.
export function after(prefix) {
	let n = prefix.length;
	while (n > 0 && prefix[n - 1] === 0xff) n--;
	if (n === 0) return new Uint8Array(1);
	const end = prefix.slice(0, n);
	end[n - 1]++;
	return end;
}

export const same = (a, b) => a.length === b.length && a.every((x, i) => x === b[i]);

// order compares two keys: it is negative if a sorts first, and positive if b does.
export function order(a, b) {
	const i = a.findIndex((x, i) => x !== b[i]);
	return i < 0 || i >= b.length ? a.length - b.length : a[i] - b[i];
}

// successor returns the key that directly follows a key.
export const successor = (key) => join(key, new Uint8Array(1));

// size formats a number of bytes in the decimal units of "balsa status".
export function size(bytes) {
	const units = ["B", "kB", "MB", "GB", "TB"];
	let i = 0;
	for (; bytes >= 999.5 && i < units.length - 1; i++) bytes /= 1000;
	return `${bytes.toFixed(i && bytes < 9.95 ? 1 : 0)} ${units[i]}`;
}
