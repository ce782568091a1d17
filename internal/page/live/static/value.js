// Shows a value: formatted, as raw text, or as a hex dump. Stored bytes only ever become text nodes.

import { asText, dump, toBase64, visible } from "/live/bytes.js";
import { detectFormat } from "/live/formats.js";
import { encryption } from "/live/kubernetes.js";
import { copyButton, properties } from "/live/widgets.js";
import { element } from "/static/dom.js";

/** @typedef {import("./formats.js").Token} Token */

/** Characters that are added to the page at a time. Layout takes long for more. */
const chunkChars = 20_000;
const dumpBytes = 256; // per token

/** The view that the user chose last. It applies to all values that have it. */
let preferred = "";

/**
 * @param {Uint8Array} key
 * @param {Uint8Array} value
 * @returns {HTMLElement[]}
 */
export function valueView(key, value) {
	if (!value.length) return [element("p", {}, "The value is empty.")];
	const text = asText(value);
	const format = detectFormat(value, key);
	const views = new Map();
	if (format) views.set(format.name, format.tokens);
	if (text !== null) views.set(format ? "Raw" : "Text", () => [[text]]);
	views.set("Hex", () => hexTokens(value));

	const body = element("div");
	const select = (name) => body.replaceChildren(...pagedText(views.get(name)(), name));
	const initial = views.has(preferred) ? preferred : [...views.keys()][0];
	select(initial);
	const bar = element(
		"div",
		{ class: "bar" },
		views.size > 1 ? viewSwitch([...views.keys()], initial, select) : element("small", {}, "Binary value"),
		text === null ? copyButton("Copy as base64", () => toBase64(value)) : copyButton("Copy value", () => text),
	);
	const card = format?.summary ? objectCard(format.summary) : encryptionCard(encryption(value));
	return [card, element("div", { class: "value" }, bar, body)].filter(Boolean);
}

/**
 * @param {string[]} names
 * @param {string} initial
 * @param {(name: string) => void} select
 */
function viewSwitch(names, initial, select) {
	const option = (name) => {
		const change = () => {
			preferred = name === names[0] ? "" : name;
			select(name);
		};
		const attributes = { type: "radio", name: "view", "data-name": name, checked: name === initial, change };
		return element("label", {}, element("input", attributes), name);
	};
	return element("div", { class: "switch", role: "radiogroup", "aria-label": "View" }, ...names.map(option));
}

/**
 * @param {Uint8Array} value
 * @returns {Generator<Token>}
 */
function* hexTokens(value) {
	for (let at = 0; at < value.length; at += dumpBytes) yield [dump(value.subarray(at, at + dumpBytes), at) + "\n"];
}

/**
 * Returns the first chunk of some text, and a button that adds the next.
 * @param {Iterable<Token>} tokens
 * @param {string} view
 */
function pagedText(tokens, view) {
	const pre = element("pre", { tabindex: "0", role: "group", "aria-label": "Value", "data-view": view });
	const pieces = splitLong(tokens);
	let next = pieces.next();
	const append = () => {
		for (let chars = 0; !next.done && chars < chunkChars; next = pieces.next()) {
			pre.append(tokenNode(next.value));
			chars += next.value[0].length;
		}
		more.hidden = next.done;
	};
	const more = element("button", { class: "more", click: append }, "Show more");
	append();
	return [pre, more];
}

/**
 * Splits tokens between code points, so that a chunk can end within a long one.
 * @param {Iterable<Token>} tokens
 * @returns {Generator<Token>}
 */
function* splitLong(tokens) {
	for (const [text, style] of tokens) {
		for (const [piece] of text.matchAll(/.{1,1000}/gsu)) yield [piece, style];
	}
}

/** @param {Token} token */
const tokenNode = ([text, style]) => (style ? element("span", { class: style }, visible(text)) : visible(text));

/** @param {import("./kubernetes.js").Summary} object */
function objectCard(object) {
	const chips = (items) =>
		items.length ? element("ul", { class: "chips" }, ...items.map((item) => element("li", {}, item))) : null;
	return element(
		"section",
		{ class: "object", "aria-label": "Kubernetes object" },
		element("h3", {}, element("b", {}, object.kind), " ", object.name),
		properties([
			["API version", object.apiVersion],
			["Namespace", object.namespace],
			["Created", object.created],
			["Deletion", object.deleted],
			["Owner", object.owners.join(", ")],
			["UID", object.uid],
			["Labels", chips(object.labels)],
		]),
	);
}

/** @param {ReturnType<typeof encryption>} encrypted */
function encryptionCard(encrypted) {
	if (!encrypted) return null;
	return element(
		"section",
		{ class: "object", "aria-label": "Kubernetes object" },
		element("h3", {}, element("b", {}, "Encrypted"), " by kube-apiserver. Use kubectl to read it."),
		properties([
			["Provider", encrypted.provider],
			["Key name", encrypted.key],
		]),
	);
}
