// Names for commands and log entries. A command is named by letters, so that it is not confused with an index or a
// term. In a sentence the letters stand in backticks, which marked turns into a badge.

import { element } from "/static/dom.js";

/**
 * A trace line of kind "entry" (docs/internals/formats.md).
 * @typedef {{index: number, term: number, what: string, value?: number}} Entry
 */

/**
 * letters names the command that writes a value, as spreadsheets name columns: 1 is A, 26 is Z, 27 is AA.
 * @param {number} value
 * @returns {string}
 */
export function letters(value) {
	let name = "";
	for (let n = value; n > 0; n = Math.floor((n - 1) / 26)) name = String.fromCharCode(65 + ((n - 1) % 26)) + name;
	return name;
}

/**
 * named returns a command's name for use in a sentence.
 * @param {number} value
 * @returns {string}
 */
export const named = (value) => `\`${letters(value)}\``;

const badge = /`([A-Z]+)`/g;

/**
 * marked returns the children of an element that shows a sentence.
 * @param {string} sentence
 * @returns {(string | HTMLElement)[]}
 */
export const marked = (sentence) =>
	sentence.split(badge).map((part, i) => (i % 2 ? element("b", { class: "command" }, part) : part));

/**
 * plain returns a sentence for screen readers.
 * @param {string} sentence
 * @returns {string}
 */
export const plain = (sentence) => sentence.replace(badge, "$1");

/**
 * withLetters names the commands in the text of a violation. It keeps the values, which the simulator's report has.
 * @param {string} text
 * @returns {string}
 */
export const withLetters = (text) =>
	text
		.replace(/\bvalue ([1-9]\d*)/g, (_, value) => `value ${value} of command ${named(Number(value))}`)
		.replace(/\bthe write (?:of |\d+=)([1-9]\d*)/g, (all, value) => `${all} (command ${named(Number(value))})`);

/** @type {Record<string, string>} */
const labels = { noop: "no-op", configuration: "config", session: "session" };

/**
 * labelOf returns a command's letters, or the type of another entry. It is empty if the entry is unknown.
 * @param {Entry | undefined} entry
 * @returns {string}
 */
export const labelOf = (entry) => (entry?.value ? letters(entry.value) : (labels[entry?.what ?? ""] ?? ""));

/**
 * Looks up an entry. By the Log Matching property, index and term identify it in every log.
 * @typedef {(index: number, term: number | undefined) => Entry | undefined} Lookup
 */

/** Entries knows what a run's log entries contain. A recording of a real member has no such information. */
export class Entries {
	/** @type {Map<string, {entry: Entry, position: number}[]>} */
	#known = new Map();

	/**
	 * @param {import("/static/run.js").Moment} moment
	 * @param {number} position the number of moments before it
	 */
	add(moment, position) {
		for (const entry of moment.parts.flatMap((part) => part.lines)) {
			if (entry.kind !== "entry") continue;
			const key = `${entry.index}:${entry.term}`;
			this.#known.set(key, [...(this.#known.get(key) ?? []), { entry, position }]);
		}
	}

	/**
	 * after returns what is known after a number of moments. With later knowledge, a label would depend on how far the
	 * simulator has run ahead.
	 * @param {number} count
	 * @returns {Lookup}
	 */
	after(count) {
		return (index, term) => this.#known.get(`${index}:${term}`)?.findLast((e) => e.position < count)?.entry;
	}
}
