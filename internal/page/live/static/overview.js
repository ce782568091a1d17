// The Overview tab: the members' cards, the stalls and events, and the charts of the period that the route selects.

import { call } from "/live/calls.js";
import { drawCharts, startCharts } from "/live/charts.js";
import { clock, day } from "/live/dates.js";
import { drawCluster } from "/live/members.js";
import { navigate } from "/live/navigation.js";
import { query } from "/live/query.js";
import { drawSafeguards } from "/live/safeguards.js";
import { state } from "/live/state.js";
import { diagnosis } from "/live/status.js";
import { drawTimeline, startTimeline } from "/live/timeline.js";
import { failure } from "/live/widgets.js";
import { $, text } from "/static/dom.js";

/**
 * @typedef {object} Report The response of /v3/balsa/history.
 * @property {string} time
 * @property {string} from
 * @property {string} to
 * @property {number} stepSeconds
 * @property {{id: string, name: string, error?: string, series?: Record<string, (number | null)[]>}[]} members
 * @property {{at: string, end?: string, kind: string, member: string, text: string}[]} events
 * @property {{at: string, end: string, text: string, cause?: string, related?: string[]}[]} stalls
 */

/** @typedef {{seconds: number} | {from: string, to: string}} Period */

const ranges = [600, 3600, 6 * 3600, 24 * 3600]; // in seconds
const pointsMax = 360;

let range = 0; // the selected one, to which a zoom returns

export function start() {
	startCharts(zoom, reset);
	startTimeline(focus);
	for (const button of $("ranges").children) {
		button.addEventListener("click", () => go({ range: button.value }));
	}
	$("reset-zoom").addEventListener("click", reset);
}

export function draw() {
	const { value: diagnosed } = diagnosis();
	drawCluster(state.cluster, diagnosed);
	if (diagnosed) drawSafeguards(diagnosed);
	const lastDay = readHistory("timeline", { seconds: ranges.at(-1), points: 1 }, 5000);
	drawTimeline(lastDay.value);
	text($("timeline-error"), failure(lastDay, "load the stalls and events"));
	if (lastDay.value) range ||= defaultRange(lastDay.value);
	if (range) drawPeriod(selectedPeriod());
}

/**
 * @param {string} name
 * @param {object} request
 * @param {number} restMs
 * @returns {import("./query.js").Query<Report>}
 */
const readHistory = (name, request, restMs) =>
	query(name, request, () => call("balsa/history", request), { restMs, restFactor: 0 });

/**
 * Returns the shortest range that has the whole history, so that a new cluster's charts are not empty.
 * @param {Report} report
 */
function defaultRange({ time, events }) {
	const oldest = events.at(-1);
	const isFirstStart = oldest?.kind === "start" && !oldest.text.includes("downtime");
	const age = isFirstStart ? (Date.parse(time) - Date.parse(oldest.at)) / 1000 : Infinity;
	return ranges.find((seconds) => seconds >= age) ?? ranges.at(-1);
}

/** @param {Period} period */
function drawPeriod(period) {
	for (const button of $("ranges").children) {
		button.setAttribute("aria-pressed", String(Number(button.value) === period.seconds));
	}
	$("reset-zoom").hidden = "seconds" in period;
	const hasLongSteps = (period.seconds ?? (Date.now() - Date.parse(period.from)) / 1000) > ranges[1];
	const charts = readHistory("charts", { ...period, points: pointsMax }, hasLongSteps ? 15_000 : 1500);
	const { value: report } = charts;
	text($("history-error"), failure(charts, "load the history"));
	$("charts").ariaBusy = String(!report); // the charts still have another period
	if (!report) return text($("period"), charts.error ? "" : "Loading …");
	drawCharts(report);
	const { from, to, stepSeconds: step } = report;
	const end = day(from) === day(to) ? clock(to) : `${day(to)} ${clock(to)}`;
	const resolution = step < 60 ? `${step} s` : `${step / 60} min`;
	text($("period"), `${day(from)} ${clock(from)} – ${end}, in steps of ${resolution}`);
}

/** @returns {Period} The period in the URL fragment, so that a link to it can be shared. */
function selectedPeriod() {
	const { params } = state.route;
	const [from, to] = ["from", "to"].map((name) => new Date(params.get(name) ?? NaN));
	if (from < to) return { from: from.toISOString(), to: to.toISOString() };
	range = ranges.find((seconds) => seconds === Number(params.get("range"))) ?? range;
	return { seconds: range };
}

/** @param {Record<string, string | number>} params */
function go(params) {
	navigate(`#${new URLSearchParams({ tab: "overview", ...params })}`.replaceAll("%3A", ":"));
}

function reset() {
	go({ range });
}

/**
 * @param {number} from In Unix milliseconds, like to.
 * @param {number} to
 */
function zoom(from, to) {
	go({ from: new Date(from).toISOString(), to: new Date(to).toISOString() });
}

/**
 * Zooms to an event and its surroundings. Older periods have one point per minute, and need a wider margin.
 * @param {number} from In Unix milliseconds, like the others.
 * @param {number} to
 * @param {number} now By the server's clock.
 */
function focus(from, to, now) {
	const margin = Math.max(to - from, now - from < 10 * 60_000 ? 45_000 : 10 * 60_000);
	zoom(from - margin, to + margin);
	const { top } = $("history").getBoundingClientRect();
	if (top < 0 || top > innerHeight / 2) $("history").scrollIntoView();
}
