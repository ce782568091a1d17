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

const short = { "\n": "\\n", "\r": "\\r", "\t": "\\t", "\\": "\\\\" };
const escaped = (c) => short[c] ?? `\\u{${c.codePointAt(0).toString(16)}}`;

// visible replaces what nobody sees, or what makes a browser show other text in another order.
export const visible = (s) => s.replace(/[^\P{C}\n\t]|[\u2028\u2029]/gu, escaped);

// asText returns the text of bytes, or null if they are binary.
export function asText(bytes) {
	const text = decode(bytes);
	return text === null || /[\0-\x08\x0e-\x1f]/.test(text) ? null : text;
}

// unseen is what would let two keys look the same: also blanks of other kinds, and a plain one at either end.
const unseen = /[\p{C}\p{Default_Ignorable_Code_Point}\\]|[^\P{Z} ]|^ | $/gu;

// show writes a key so that parse reads it again.
export function show(bytes) {
	const whole = decode(bytes);
	if (whole !== null) return whole.replace(unseen, escaped);
	let out = "";
	for (let i = 0; i < bytes.length;) {
		const n = bytes[i] < 0x80 ? 1 : bytes[i] < 0xe0 ? 2 : bytes[i] < 0xf0 ? 3 : 4;
		const letter = decode(bytes.subarray(i, i + n));
		if (letter === null) out += "\\x" + hex(bytes[i]);
		else out += show(bytes.subarray(i, i + n));
		i += letter === null ? 1 : n;
	}
	return out;
}

const hex = (byte) => byte.toString(16).padStart(2, "0");

// parse returns the bytes that people mean: what show writes, or simply text.
export function parse(s) {
	const parts = [];
	const meant = { n: "\n", r: "\r", t: "\t", "\\": "\\" };
	for (const [all, byte, point, letter] of s.matchAll(
		/\\x([0-9a-f]{2})|\\u\{([0-9a-f]{1,6})\}|\\([nrt\\])|[^\\]+|\\/gi,
	)) {
		if (byte) parts.push([parseInt(byte, 16)]);
		else if (point && parseInt(point, 16) <= 0x10ffff)
			parts.push(encode(String.fromCodePoint(parseInt(point, 16))));
		else parts.push(encode(letter ? meant[letter.toLowerCase()] : all));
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
