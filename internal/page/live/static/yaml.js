// Highlights YAML with Prism's tokenizer. The text and its layout stay as stored.

// Prism is a global, and would rewrite the page's HTML unless it finds this setting when it loads.
globalThis.Prism = { manual: true };
await import("/live/vendor/prism-core.min.js");
await import("/live/vendor/prism-yaml.min.js");
const { tokenize, languages } = globalThis.Prism;

// Prism's regular expressions take more than linear time. So it gets small blocks, and no long lines.
const blockCharsMax = 4000;
const lineCharsMax = 400;

const styles = {
	key: "property",
	string: "string",
	scalar: "string",
	number: "number",
	datetime: "number",
	boolean: "literal",
	null: "literal",
	tag: "literal",
	important: "literal",
	comment: "comment",
	directive: "comment",
};

/**
 * Guesses whether text is a YAML document. Nearly any text is valid YAML, so a parser would not tell.
 * @param {string} text
 * @param {string} key
 */
export function looksLikeYAML(text, key) {
	if (/\.ya?ml$/i.test(key)) return true;
	const lines = text.slice(0, blockCharsMax).split("\n");
	const [first, second] = lines.filter((line) => !/^\s*(#|$)/.test(line));
	const entry = /^(- |["']?[\w./-]+["']?:(\s|$))/;
	if (second === undefined) return false;
	return /^(---(\s|$)|%YAML)/.test(first) || (entry.test(first) && entry.test(second.trimStart()));
}

/**
 * @param {string} text
 * @returns {Generator<import("./formats.js").Token>}
 */
export function* yamlTokens(text) {
	let block = "";
	for (const [line] of text.matchAll(/[^\n]*\n|[^\n]+/g)) {
		const long = line.length > lineCharsMax;
		if (long || block.length + line.length > blockCharsMax) {
			yield* highlight(block);
			block = "";
		}
		if (long) yield [line];
		else block += line;
	}
	yield* highlight(block);
}

/**
 * @param {string} block
 * @returns {import("./formats.js").Token[]}
 */
function highlight(block) {
	const source = (token) => (typeof token === "string" ? token : [token.content].flat().map(source).join(""));
	const tokens = tokenize(block, languages.yaml).map((token) => [source(token), styles[token.type]]);
	return tokens.map(([text]) => text).join("") === block ? tokens : [[block]];
}
