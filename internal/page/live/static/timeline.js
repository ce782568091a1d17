// The stalls and events of the last day, newest first.

import { ago, clock, day, zone } from "/live/dates.js";
import { $, element, text } from "/static/dom.js";

/** @typedef {import("/live/overview.js").Report} Report */

/** The kinds of events for each option of the filter. */
const categories = {
	leadership: /^(election|transfer|first-leader|leader-)/,
	restarts: /^(start|stop|crash|peer-)/,
	delays: /^(pause|slow-|disk-stalled|disk-recovered|clock-)/,
	membership: /^member-/,
	storage: /^(alarm-|corruption|repaired|resumed|disk-|snapshot-installed)/,
	backups: /^(backup|snapshot-saved)/,
};
const failures = /^(crash|peer-down|leader-lost|alarm-raised|corruption|disk-(stalled|full)|backup-(failing|gap))$/;
const warnings = /^(election|pause|slow-|clock-|backup-revert)/;

const stallsShown = 3; // until the user asks for all
const eventsShown = 100; // and so many more with each click

/** @type {Report | undefined} */
let report;
/** @type {(from: number, to: number, now: number) => void} */
let onSelect;
let eventsMax = eventsShown;
let allStalls = false;

/** @param {typeof onSelect} select Called with the period of the stall or event that the user has clicked. */
export function startTimeline(select) {
	onSelect = select;
	text($("zone"), `times in ${zone}`);
	$("event-filter").addEventListener("input", draw);
	$("event-filter").addEventListener("submit", (event) => event.preventDefault());
	$("more-events").addEventListener("click", () => {
		eventsMax += eventsShown;
		draw();
	});
	$("more-stalls").addEventListener("click", () => {
		allStalls = !allStalls;
		draw();
	});
}

/** @param {Report | undefined} latest */
export function drawTimeline(latest) {
	if (report === latest) return;
	report = latest;
	draw();
}

function draw() {
	$("stalls").hidden = $("timeline").hidden = !report;
	if (!report) return;
	drawStalls(report.stalls);
	const category = categories[$("event-category").value];
	const words = $("event-search").value.toLowerCase().split(/\s+/);
	const matches = report.events.filter(
		(e) => (!category || category.test(e.kind)) && words.every((word) => e.text.toLowerCase().includes(word)),
	);
	const rows = matches.slice(0, eventsMax).flatMap((e, i) => {
		const isNewDay = i === 0 || day(matches[i - 1].at) !== day(e.at);
		return isNewDay ? [element("li", { class: "day" }, day(e.at)), eventRow(e)] : [eventRow(e)];
	});
	const none = report.events.length ? "No event matches the filter." : "No events were recorded.";
	update($("events"), rows.length ? rows : [element("li", { class: "empty" }, none)]);
	$("more-events").hidden = matches.length <= eventsMax;
	text($("more-events"), `Show older events (${matches.length - eventsMax} more)`);
}

/** @param {Report["stalls"]} stalls */
function drawStalls(stalls) {
	// A short list has the longest stalls: this morning's minor ones must not hide last night's.
	const length = (s) => Date.parse(s.end) - Date.parse(s.at);
	const longest = stalls.toSorted((a, b) => length(b) - length(a)).slice(0, stallsShown);
	const rows = stalls.filter((s) => allStalls || longest.includes(s)).map(stallRow);
	const count = stalls.length === 1 ? "1 stall" : `${stalls.length || "No"} stalls`;
	const missing = report.members.filter((m) => m.error).map((m) => m.name);
	text($("stalls-title"), `${count} recorded in the last 24 hours`);
	text($("stalls-missing"), missing.length ? `The stalls and events of ${missing.join(", ")} are missing.` : "");
	update($("stall-list"), rows);
	$("more-stalls").hidden = stalls.length <= stallsShown;
	text($("more-stalls"), allStalls ? `Show the ${stallsShown} longest` : `Show all ${stalls.length}`);
}

/** @param {Report["stalls"][number]} stall */
function stallRow(stall) {
	const unknown = "None was recorded. Check the load and the CPU in the charts";
	return row(
		stall,
		"stall",
		element("small", {}, element("b", {}, clock(stall.at)), ` ${day(stall.at)}, ${ago(stall.at, report.time)}`),
		element("b", {}, stall.text),
		element("span", { class: "cause" }, element("i", {}, "Likely cause: "), `${stall.cause ?? unknown}.`),
		stall.related && element("small", {}, `Also: ${stall.related.join(". ")}.`),
	);
}

/** @param {Report["events"][number]} event */
function eventRow(event) {
	const severity = failures.test(event.kind) ? "critical" : warnings.test(event.kind) ? "warning" : "";
	const at = element("time", { datetime: event.at }, clock(event.at));
	return row(event, severity, at, element("span", {}, event.text));
}

/**
 * @param {{at: string, end?: string}} period
 * @param {string} className
 * @param {...(Node | undefined)} children
 */
function row({ at, end = at }, className, ...children) {
	const click = () => onSelect(Date.parse(at), Date.parse(end), Date.parse(report.time));
	const button = element("button", { click, title: "Zoom the charts to this time", "data-end": end }, ...children);
	return element("li", { class: className }, button);
}

/**
 * Replaces a list's rows, but keeps those that are unchanged: a refresh must not take away the keyboard focus.
 * @param {HTMLElement} list
 * @param {HTMLElement[]} rows
 */
function update(list, rows) {
	const stale = new Set(list.children);
	const kept = rows.map((fresh) => {
		const same = [...stale].find((old) => old.isEqualNode(fresh));
		return stale.delete(same) ? same : fresh;
	});
	for (const old of stale) old.remove();
	kept.forEach((li, i) => list.children[i] === li || list.insertBefore(li, list.children[i] ?? null));
}
