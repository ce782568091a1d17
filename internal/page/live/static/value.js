// Shows a value: formatted, as raw text, or as a hex dump. Stored bytes only ever become text nodes.

import { asText, dump, toBase64 } from "/live/bytes.js";
import { detectFormat } from "/live/formats.js";
import { encryption } from "/live/kubernetes.js";
import { edges } from "/live/typed.js";
import { viewer } from "/live/viewer.js";
import { copyButton, properties } from "/live/widgets.js";
import { element } from "/static/dom.js";

/** @typedef {import("./formats.js").Token} Token */

const dumpBytes = 256; // per token

/**
 * @param {Uint8Array} key
 * @param {Uint8Array} value
 * @returns {(HTMLElement | null)[]}
 */
export function valueView(key, value) {
	if (!value.length) return [element("p", {}, "The value is empty.")];
	const text = asText(value);
	const format = detectFormat(value, key);
	const views = new Map();
	if (format) views.set(format.name, { tokens: format.tokens });
	if (text !== null) views.set(format ? "Raw" : "Text", { tokens: () => [[text]], note: edges(text).join(" ") });
	views.set("Hex", { tokens: () => hexTokens(value) });
	const tool =
		text === null ? copyButton("Copy as base64", () => toBase64(value)) : copyButton("Copy value", () => text);
	const card = format?.summary ? objectCard(format.summary) : encryptionCard(encryption(value));
	return [card, viewer(views, { label: "Value", tool })];
}

/**
 * @param {Uint8Array} value
 * @returns {Generator<Token>}
 */
function* hexTokens(value) {
	for (let at = 0; at < value.length; at += dumpBytes) yield [dump(value.subarray(at, at + dumpBytes), at) + "\n"];
}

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
