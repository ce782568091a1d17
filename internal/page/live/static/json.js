// Indents JSON. Every token is copied from the source, so numbers, escapes, duplicate keys and their order stay intact.

import { createScanner } from "/live/vendor/jsonc-parser-scanner.js";

/** Deeper levels are not indented further: the output would grow with the square of the input. */
const depthMax = 32;

/** The scanner's SyntaxKind, a const enum that the library does not export at run time. */
const kind = { openBrace: 1, closeBrace: 2, openBracket: 3, closeBracket: 4, comma: 5, colon: 6, string: 10, end: 17 };
const styles = { 7: "literal", 8: "literal", 9: "literal", 10: "string", 11: "number" };

/** @type {(token: number) => boolean} */
const opens = (token) => token === kind.openBrace || token === kind.openBracket;
/** @type {(token: number) => boolean} */
const closes = (token) => token === kind.closeBrace || token === kind.closeBracket;

/**
 * @param {string} text
 * @returns {object | null} The object or array that the text holds, if it is valid JSON.
 */
export function parseJSON(text) {
	if (!/^\s*[[{]/.test(text)) return null;
	try {
		return JSON.parse(text);
	} catch {
		return null;
	}
}

/** @param {string} text */
export const isJSON = (text) => parseJSON(text) !== null;

/**
 * @param {string} text Valid JSON.
 * @returns {Generator<import("./formats.js").Token>}
 */
export function* jsonTokens(text) {
	const scanner = createScanner(text, true);
	let depth = 0;
	const newline = () => ["\n" + "  ".repeat(Math.min(depth, depthMax))];
	for (let token = scanner.scan(), next; token !== kind.end; token = next) {
		const source = text.slice(scanner.getTokenOffset(), scanner.getPosition());
		next = scanner.scan();
		yield [source, token === kind.string && next === kind.colon ? "property" : styles[token]];
		if (opens(token) && closes(next)) continue;
		if (opens(token)) depth++;
		if (closes(next)) depth--;
		if (opens(token) || closes(next) || token === kind.comma) yield newline();
		else if (token === kind.colon) yield [" "];
	}
}
