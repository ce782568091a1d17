// Renders the texts of findings. They can quote what users have written, so they are never parsed as markup.

import { element, text } from "/static/dom.js";

/** What precedes the path in the URL of a page of the manual. A text may have the path alone. */
const origin = /https:\/\/github\.com\/balsa-raft\/balsa\/blob\/main\//.source;
const pagePath = /docs\/(?:[\w-]+\/)*[\w-]+\.md(?:#[\w-]+)?/.source;

/** A page of the manual. Its link always leads into the manual, even if the text is untrusted. */
const reference = new RegExp(`(?<![\\w/.-])(?:${origin})?(${pagePath})`);

/**
 * Returns text in which references to the manual are links.
 * @param {string} words
 * @param {string} version Selects the manual.
 */
export function withLinks(words, version) {
	return words.split(reference).map((part, i) => (i % 2 ? manualLink(part, version) : part));
}

/**
 * @param {string} path Such as docs/operate/backup.md#retention.
 * @param {string} version
 * @param {string} [label]
 */
export function manualLink(path, version, label = path) {
	const [page, section = ""] = path.split("#");
	const href = `/live/${page}?${new URLSearchParams({ version })}#${section}`;
	// Leaving this page would sign the user out, and nobody can sign in during an outage.
	return element("a", { href, target: "_blank", rel: "noopener" }, label);
}

/**
 * Renders a line that starts with a number as a step, an indented one as a command, and any other as a paragraph.
 * @param {string} advice
 * @param {string[]} commands Those of the finding, which may repeat some of the advice.
 * @param {string} version
 */
export function renderAdvice(advice, commands, version) {
	const blocks = [];
	let steps = null; // the list that the previous line belongs to
	for (const line of advice.split("\n").filter((l) => l.trim())) {
		const [, value, step] = /^(\d+)\. (.*)/.exec(line) ?? [];
		if (value) {
			if (!steps) blocks.push((steps = element("ol")));
			steps.append(element("li", { value }, ...withLinks(step, version)));
		} else if (/^\S/.test(line)) {
			steps = null;
			blocks.push(element("p", {}, ...withLinks(line, version)));
		} else if (steps) {
			steps.lastChild.append(renderCommand(line.trim()));
		} else {
			blocks.push(renderCommand(line.trim()));
		}
	}
	const lines = advice.split("\n").map((line) => line.trim());
	const first = commands.filter((command) => !lines.includes(command)).map(renderCommand);
	const procedure = blocks.findIndex((block) => block.localName !== "p");
	if (procedure < 0 || !first.length) return [...blocks, ...first];
	// At the end, they would seem to belong to the last procedure, which may be the removal of a member.
	return blocks.toSpliced(Math.max(0, procedure - 1), 0, element("p", {}, "Start with:"), ...first);
}

/** @param {string} command */
function renderCommand(command) {
	const code = element("code", {}, command);
	const button = element("button", { click: () => copy(code, button) }, "Copy");
	return element("div", { class: "command" }, code, button);
}

/**
 * @param {HTMLElement} code
 * @param {HTMLElement} button
 */
function copy(code, button) {
	// navigator.clipboard does not exist on a page without TLS.
	getSelection().selectAllChildren(code);
	if (!document.execCommand("copy")) return;
	text(button, "Copied");
	setTimeout(() => text(button, "Copy"), 2000);
}
