// The members' logs, entry under entry.

import { element } from "/static/dom.js";
import { isStale } from "/static/panels.js";

/**
 * @param {HTMLTableElement} table
 * @param {import("/static/frame.js").Frame["logs"]} logs
 */
export function drawLogs(table, logs) {
	if (!isStale(table, logs)) return;
	const corner = element("th", { scope: "row" }, "index");
	const head = element("tr", {}, corner, ...logs.indexes.map((i) => element("th", { scope: "col" }, i)));
	const rows = logs.rows.map(({ id, role, cells }) => {
		const name = element("th", { scope: "row", "data-role": role }, `n${id}`, element("small", {}, role));
		return element("tr", {}, name, ...cells.map(drawCell));
	});
	table.replaceChildren(element("thead", {}, head), element("tbody", {}, ...rows));
}

const states = { committed: "committed", volatile: "not on disk yet", uncommitted: "not committed" };

function drawCell(cell) {
	if (!cell) return element("td");
	const { index, state, term, label, isCommand } = cell;
	if (state === "compacted") return element("td", { class: state, title: "compacted into a snapshot" }, "⋯");
	const what = isCommand ? `command ${label}` : label || "entry";
	const title = `${what} at index ${index}, term ${term}, ${states[state]}`;
	const entry = element(
		"span",
		{ class: `entry ${state}`, role: "img", "aria-label": title, title },
		label ? element(isCommand ? "b" : "i", {}, label) : null,
		element("small", {}, `t${term}`),
	);
	entry.style.background = `var(--term-${term % 6})`;
	return element("td", {}, entry);
}
