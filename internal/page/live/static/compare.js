// What has changed between two values. Only their bytes decide whether they are identical, and every change is shown:
// what is left out is unchanged, and is counted.

import { asText, dump, same } from "/live/bytes.js";
import { formattedText } from "/live/formats.js";
import { viewer } from "/live/viewer.js";
import { plural } from "/live/widgets.js";
import { element } from "/static/dom.js";
import "/live/vendor/diff.min.js";

const { diffChars, diffLines } = globalThis.Diff;

/**
 * @typedef {import("./formats.js").Token} Token
 * @typedef {{label: string, value: Uint8Array | null}} Side The value is null if the key does not exist.
 * @typedef {{value: string, added?: boolean, removed?: boolean}} Change
 */

/** What is kept of unchanged text on each side of a change. */
const contextLines = 2;
const contextChars = 80;
/** After this long, the search for the smallest difference ends, and more text counts as changed. */
const searchMs = 500;

/**
 * @param {Side} before
 * @param {Side} after
 * @returns {HTMLElement[]}
 */
export function compare(before, after) {
	const side = (tag, sign, { label, value }) =>
		element(tag, {}, `${sign} ${label}: ${value ? plural(value.length, "byte") : "the key does not exist"}`);
	const legend = element("p", { class: "sides" }, side("del", "−", before), " ", side("ins", "+", after));
	const [a, b] = [before, after].map(({ value }) => value ?? new Uint8Array(0));
	if (same(a, b)) {
		const isIdentical = before.value && after.value;
		return isIdentical ? [legend, element("p", {}, "The two values are identical.")] : [legend];
	}
	const views = new Map();
	const add = (name, x, y, note) => {
		if (x !== null && y !== null && x !== y) views.set(name, { tokens: () => changes(x, y), note });
	};
	add("Formatted", formattedText(a), formattedText(b), "Formatting can hide other changes of the stored bytes.");
	add(views.size ? "Raw" : "Text", asText(a), asText(b));
	views.set("Hex", { tokens: () => changes(dump(a), dump(b)) });
	return [legend, viewer(views, { label: "Changes", isStrict: true })];
}

/**
 * @param {string} a
 * @param {string} b
 * @returns {Generator<Token>}
 */
function* changes(a, b) {
	const parts = diffLines(a, b, { timeout: searchMs }) ?? [{ value: a, removed: true }, { value: b, added: true }];
	for (let i = 0; i < parts.length; ) {
		if (!parts[i].added && !parts[i].removed) {
			yield* unchangedLines(parts[i].value, i > 0, i < parts.length - 1);
			i++;
			continue;
		}
		const removed = parts[i].removed ? parts[i++].value : "";
		const added = parts[i]?.added ? parts[i++].value : "";
		const inner = changedCharacters(removed, added);
		const endsDiffer = Boolean(removed && added) && removed.endsWith("\n") !== added.endsWith("\n");
		if (removed) yield* changedLines(inner.filter((c) => !c.added), "del", endsDiffer);
		if (added) yield* changedLines(inner.filter((c) => !c.removed), "ins", endsDiffer);
	}
}

/**
 * @param {string} text
 * @param {boolean} followsChange
 * @param {boolean} precedesChange
 * @returns {Generator<Token>}
 */
function* unchangedLines(text, followsChange, precedesChange) {
	const lines = text.replace(/\n$/, "").split("\n");
	const [head, tail] = [followsChange ? contextLines : 0, precedesChange ? contextLines : 0];
	const omitted = lines.length - head - tail;
	for (const [i, line] of lines.entries()) {
		if (i < head || i >= head + omitted) yield* [["  "], ...shortened(line), ["\n"]];
		else if (i === head) yield* [[`… ${plural(omitted, "unchanged line")} …`, "omitted"], ["\n"]];
	}
}

/**
 * Finds the changes within changed lines, so that one far inside a long line is seen.
 * @param {string} a
 * @param {string} b
 * @returns {Change[]}
 */
function changedCharacters(a, b) {
	const [x, y] = [[...a], [...b]];
	const shorter = Math.min(x.length, y.length);
	let [start, end] = [0, 0];
	while (start < shorter && x[start] === y[start]) start++;
	while (start + end < shorter && x.at(-1 - end) === y.at(-1 - end)) end++;
	const [removed, added] = [x, y].map((chars) => chars.slice(start, chars.length - end).join(""));
	// In short text, the letters that two words happen to share would only distract.
	const isLong = Math.min(removed.length, added.length) > 4 * contextChars;
	const found = isLong && diffChars(removed, added, { timeout: searchMs, maxEditLength: 200 });
	const middle = found || [{ value: removed, removed: true }, { value: added, added: true }];
	return [{ value: x.slice(0, start).join("") }, ...middle, { value: x.slice(x.length - end).join("") }];
}

/**
 * @param {Change[]} parts Of one side.
 * @param {"del" | "ins"} tag
 * @param {boolean} endsDiffer Only one side ends with a line break.
 * @returns {Generator<Token>}
 */
function* changedLines(parts, tag, endsDiffer) {
	let isLineStart = true;
	for (const { value, added, removed } of parts) {
		for (const [piece] of value.matchAll(/[^\n]+|\n/g)) {
			if (isLineStart) yield [tag === "del" ? "- " : "+ ", "", tag];
			isLineStart = piece === "\n";
			if (isLineStart) yield [piece];
			else if (added || removed) yield [piece, "changed", tag];
			else yield* shortened(piece).map(([text, style]) => [text, style, tag]);
		}
	}
	if (isLineStart) return;
	if (endsDiffer) yield ["no line break at the end", "omitted"];
	yield ["\n"];
}

/**
 * @param {string} text Unchanged, and within one line.
 * @returns {Token[]}
 */
function shortened(text) {
	const chars = [...text];
	const omitted = chars.length - 2 * contextChars;
	if (omitted < contextChars) return [[text]];
	const gap = [`… ${plural(omitted, "unchanged character")} …`, "omitted"];
	return [[chars.slice(0, contextChars).join("")], gap, [chars.slice(-contextChars).join("")]];
}
