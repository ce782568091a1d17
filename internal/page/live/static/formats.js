// Detects the format of a value.

import { asText, letters } from "/live/bytes.js";
import { jsonSummary, protobufObject } from "/live/kubernetes.js";
import { jsonTokens, parseJSON } from "/live/json.js";
import { looksLikeYAML, yamlTokens } from "/live/yaml.js";

/**
 * @typedef {[text: string, style?: string, tag?: string]} Token The style is a class in keys.css.
 *
 * @typedef {object} Format
 * @property {string} name
 * @property {() => Iterable<Token>} tokens Lazy, so that only the visible part of a large value is formatted.
 * @property {import("./kubernetes.js").Summary | null} [summary] Of a Kubernetes object.
 */

/** Values whose formatted text is longer are compared as they are stored. */
const comparedCharsMax = 1 << 20;

/**
 * @param {Uint8Array} value
 * @param {Uint8Array} [key] Its extension is a hint.
 * @returns {Format | null} Null for plain text and unknown binary data.
 */
export function detectFormat(value, key = new Uint8Array(0)) {
	const object = protobufObject(value);
	if (object) return { name: "Protobuf", ...object };
	const text = asText(value);
	if (text === null) return null;
	const json = parseJSON(text);
	if (json) return { name: "JSON", tokens: () => jsonTokens(text), summary: jsonSummary(json) };
	return looksLikeYAML(text, letters(key)) ? { name: "YAML", tokens: () => yamlTokens(text) } : null;
}

/**
 * @param {Uint8Array} value
 * @returns {string | null} Null if formatting does not help to compare the value.
 */
export function formattedText(value) {
	const format = detectFormat(value);
	if (!format || format.name === "YAML") return null;
	let all = "";
	for (const [text] of format.tokens()) {
		all += text;
		if (all.length > comparedCharsMax) return null;
	}
	return all;
}
