// The texts and lists around the picture: what happens, what must hold, which stories there are.

import { marked } from "/static/commands.js";
import { element, text } from "/static/dom.js";
import { rules } from "/static/rules.js";

const drawn = new WeakMap();

// isStale reports whether an element was last drawn from other data, and notes this data. Drawing it in every
// animation frame would take the focus and the selection from the user.
export function isStale(e, data) {
	const json = JSON.stringify(data);
	if (drawn.get(e) === json) return false;
	drawn.set(e, json);
	return true;
}

// drawSentence shows a sentence that may name commands.
export function drawSentence(e, sentence) {
	if (isStale(e, sentence)) e.replaceChildren(...marked(sentence));
}

// drawMajorities shows, for each set of voters of a joint configuration, whether a majority of it has that entry.
export function drawMajorities(list, majorities) {
	if (!isStale(list, majorities)) return;
	list.replaceChildren(
		...majorities.map(({ name, voters, needed, stored }) => {
			const voter = (id) => element("span", { class: stored?.includes(id) ? "stored" : null }, `n${id}`);
			const tally = stored && `${stored.length} on disk ${stored.length >= needed ? "✓" : "✗"}`;
			return element(
				"li",
				{ class: name },
				element("b", {}, `${name}: needs ${needed} of ${voters.length}`),
				element("p", {}, ...voters.map(voter)),
				tally,
			);
		}),
	);
}

// drawSentences lists what was told last, the newest first.
export function drawSentences(list, told) {
	if (!isStale(list, told)) return;
	list.replaceChildren(
		...told.map((said) => {
			const rule = said.rule ? element("small", {}, said.rule) : null;
			return element("li", { class: said.kind ?? (said.main ? "" : "minor") }, ...marked(said.text), rule);
		}),
	);
}

// drawLamps has a lamp for each property. That of one that does not hold is red.
export function drawLamps(panel, failed) {
	const list = panel.querySelector("ul");
	const broken = failed?.what ?? "";
	if (!isStale(list, failed)) return;
	list.dataset.broken = broken;
	text(panel.querySelector("summary"), broken ? `${broken} is violated` : "All safety properties hold");
	panel.classList.toggle("violated", Boolean(broken));
	if (broken) panel.open = true;
	const lamps = { ...rules.lamps };
	if (broken) lamps[broken] ??= failed.text;
	const explanation = panel.querySelector("p");
	explanation.textContent = "Checked after every step. Select one for its definition.";
	list.replaceChildren(
		...Object.entries(lamps).map(([name, says]) => {
			const holds = name === broken ? "does not hold" : "holds";
			const tell = () => text(explanation, says);
			const label = `${name} ${holds}: ${says}`;
			const lamp = element("button", { "aria-label": label, click: tell, focus: tell, mouseenter: tell }, name);
			return element("li", { class: name === broken ? "broken" : "" }, lamp);
		}),
	);
}

// drawStories lists the stories, and calls open with the one that is chosen.
export function drawStories(list, stories, open) {
	list.replaceChildren(
		...stories.map((story) => {
			const attributes = { "data-name": story.name, title: story.asks, click: () => open(story) };
			return element("li", {}, element("button", attributes, story.title));
		}),
	);
}
