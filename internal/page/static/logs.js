// The members' logs, entry under entry.

import { leaderOf, shown, termAt } from "/static/cluster.js";
import { labelOf } from "/static/commands.js";
import { element } from "/static/dom.js";

const columnsMin = 10;
const columnsMax = 40; // older entries are not drawn

let drawn = "";

export function drawLogs(table, c, entries) {
	const members = shown(c).filter((m) => !m.unseen);
	const end = Math.max(columnsMin, ...members.map((m) => m.last));
	const from = Math.max(1, end - columnsMax + 1);
	const now = JSON.stringify([
		entries.version,
		members.map((m) => [m.id, m.up, m.role, m.first, m.last, m.terms, m.commit, m.durable]),
	]);
	if (now === drawn) return;
	drawn = now;

	const places = Array.from({ length: end - from + 1 }, (_, i) => from + i);
	const corner = element("th", { scope: "row" }, "index");
	const head = element("tr", {}, corner, ...places.map((i) => element("th", { scope: "col" }, i)));
	const rows = members.map((m) => {
		const role = m === leaderOf(c) ? "leader" : m.up ? "" : "down";
		const name = element("th", { scope: "row", "data-role": role }, `n${m.id}`, element("small", {}, role));
		return element("tr", {}, name, ...places.map((i) => cell(m, i, entries)));
	});
	table.replaceChildren(element("thead", {}, head), element("tbody", {}, ...rows));
}

function cell(m, index, entries) {
	if (index < m.first) return element("td", { class: "compacted", title: "compacted into a snapshot" }, "⋯");
	const term = index <= m.last ? termAt(m, index) : undefined;
	if (term === undefined) return element("td");
	const state = index <= m.commit ? "committed" : index > m.durable ? "volatile" : "";
	const words = { committed: "committed", volatile: "not on disk yet", "": "not committed" }[state];
	const content = entries.at(index, term);
	const label = labelOf(content);
	const what = content?.value ? `command ${label}` : label || "entry";
	const title = `${what} at index ${index}, term ${term}, ${words}`;
	const entry = element(
		"span",
		{ class: `entry ${state}`, role: "img", "aria-label": title, title },
		label ? element(content.value ? "b" : "i", {}, label) : null,
		element("small", {}, `t${term}`),
	);
	entry.style.background = `var(--term-${term % 6})`;
	return element("td", {}, entry);
}
