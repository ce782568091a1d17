// Lists beside the picture: what happens, what must hold, which stories there are.

import { element, text } from "/static/dom.js";
import { rules } from "/static/rules.js";

let drawn = [];

// drawSentences lists what was told last, the newest first.
export function drawSentences(list, told) {
	if (told.length === drawn.length && told[0] === drawn[0]) return;
	drawn = told;
	list.replaceChildren(
		...told.map((said) => {
			const rule = said.rule ? element("small", {}, said.rule) : null;
			return element("li", { class: said.kind ?? (said.main ? "" : "minor") }, said.text, rule);
		}),
	);
}

// drawLamps has a lamp for each property. That of one that does not hold is red.
export function drawLamps(panel, failed) {
	const list = panel.querySelector("ul");
	const broken = failed?.what ?? "";
	if (list.dataset.broken === broken) return;
	list.dataset.broken = broken;
	const lamps = { ...rules.lamps };
	if (broken) lamps[broken] ??= failed.text;
	const explanation = panel.querySelector("p");
	explanation.textContent = "Checked after every step. Hover over one for its definition.";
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
			const words = [story.title, element("small", {}, story.asks)];
			const button = element("button", { "data-name": story.name, click: () => open(story) }, ...words);
			return element("li", {}, button);
		}),
	);
}
