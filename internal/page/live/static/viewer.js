// Shows long text in one of several views, a chunk at a time, and says so while a part is missing.

import { textPieces } from "/live/bytes.js";
import { number, tokenNode } from "/live/widgets.js";
import { element, text } from "/static/dom.js";

/**
 * @typedef {import("./formats.js").Token} Token
 * @typedef {{tokens: () => Iterable<Token>, note?: string}} View
 */

/** Characters that are added to the page at a time. Layout takes long for more. */
const chunkChars = 20_000;

/** The view that the user chose last. It applies to all values that have it. */
let preferred = "";

/**
 * @param {Map<string, View>} views By name, the default first.
 * @param {{label: string, tool?: HTMLElement | null, isStrict?: boolean}} options See textPieces for isStrict.
 */
export function viewer(views, { label, tool = null, isStrict = false }) {
	const names = [...views.keys()];
	const body = element("div");
	const select = (name) => body.replaceChildren(...pagedText(views.get(name), name, label, isStrict));
	const initial = views.has(preferred) ? preferred : names[0];
	select(initial);
	const choice = names.length > 1 ? viewSwitch(names, initial, select) : element("small", {}, "Binary value");
	return element("div", { class: "value" }, element("div", { class: "bar" }, choice, tool), body);
}

/**
 * @param {string[]} names
 * @param {string} initial
 * @param {(name: string) => void} select
 */
function viewSwitch(names, initial, select) {
	const option = (name) => {
		const change = (event) => {
			event.stopPropagation();
			preferred = name === names[0] ? "" : name;
			select(name);
		};
		const attributes = { type: "radio", name: "view", "data-name": name, checked: name === initial, change };
		// Inside the editor's form, an input event would count as typing.
		return element("label", {}, element("input", { ...attributes, input: (e) => e.stopPropagation() }), name);
	};
	return element("div", { class: "switch", role: "radiogroup", "aria-label": "View" }, ...names.map(option));
}

/**
 * @param {View} view
 * @param {string} name
 * @param {string} label
 * @param {boolean} isStrict
 */
function pagedText({ tokens, note = "" }, name, label, isStrict) {
	const pre = element("pre", { tabindex: "0", role: "group", "aria-label": label, "data-view": name });
	const partial = element("p", { class: "partial caution" });
	const pieces = splitLong(tokens(), isStrict);
	let next = pieces.next();
	let chars = 0;
	const append = () => {
		for (const end = chars + chunkChars; !next.done && chars < end; next = pieces.next()) {
			pre.append(tokenNode(next.value));
			chars += next.value[0].length;
		}
		if (next.done && document.activeElement === more) pre.focus();
		more.hidden = next.done;
		text(partial, next.done ? "" : `Only the first ${number(chars)} characters of this view are shown.`);
	};
	const more = element("button", { type: "button", class: "more", click: append }, "Show more");
	append();
	return [partial, pre, more, element("p", { class: "facts" }, note)];
}

/**
 * Marks invisible characters, and splits tokens between code points, so that a chunk can end within a long one.
 * @param {Iterable<Token>} tokens
 * @param {boolean} isStrict
 * @returns {Generator<Token>}
 */
function* splitLong(tokens, isStrict) {
	for (const [whole, style, tag] of tokens) {
		for (const [text, escape] of textPieces(whole, isStrict)) {
			for (const [piece] of text.matchAll(/.{1,1000}/gsu)) yield [piece, escape ?? style, tag];
		}
	}
}
