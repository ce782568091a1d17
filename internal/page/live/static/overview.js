// The overview tab's history: it fetches the reports, and selects the period that the charts show.

import { call } from "/live/calls.js";
import { drawCharts, startCharts } from "/live/charts.js";
import { clock, day } from "/live/dates.js";
import { drawTimeline, startTimeline } from "/live/timeline.js";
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
const timelineInterval = 5000; // in milliseconds

let range = 0; // the selected one, to which a zoom returns
let shown = ""; // the period of the latest request
let chartsDue = 0;
let timelineDue = 0;

export async function start() {
	startCharts(zoom, reset);
	startTimeline(focus);
	for (const button of $("ranges").children) {
		button.addEventListener("click", () => navigate({ range: button.value }));
	}
	$("reset-zoom").addEventListener("click", reset);
	addEventListener("hashchange", () => $("overview").hidden || updateCharts());
	refresh();
}

// refresh does not wait for the history, which must not delay the members' status.
export function refresh() {
	if (performance.now() >= timelineDue) updateTimeline();
	if (range) updateCharts();
}

async function updateTimeline() {
	timelineDue = Infinity;
	const report = await fetchReport({ seconds: ranges.at(-1), points: 1 });
	timelineDue = performance.now() + timelineInterval;
	if (!report) return;
	drawTimeline(report);
	range ||= defaultRange(report);
	updateCharts();
}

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

async function updateCharts() {
	const period = selectedPeriod();
	const key = JSON.stringify(period);
	if (key === shown && performance.now() < chartsDue) return;
	[shown, chartsDue] = [key, Infinity];
	for (const button of $("ranges").children) {
		button.setAttribute("aria-pressed", String(Number(button.value) === period.seconds));
	}
	$("reset-zoom").hidden = "seconds" in period;
	const report = await fetchReport({ ...period, points: pointsMax });
	if (key !== shown) return;
	chartsDue = performance.now() + (report?.stepSeconds >= 60 ? 15000 : 1900);
	if (!report) return;
	drawCharts(report);
	const { from, to, stepSeconds: step } = report;
	const end = day(from) === day(to) ? clock(to) : `${day(to)} ${clock(to)}`;
	const resolution = step < 60 ? `${step} s` : `${step / 60} min`;
	text($("period"), `${day(from)} ${clock(from)} – ${end}, in steps of ${resolution}`);
}

/** @returns {Period} The period in the URL fragment, so that a link to it can be shared. */
function selectedPeriod() {
	const params = new URLSearchParams(location.hash.slice(1));
	const [from, to] = ["from", "to"].map((name) => new Date(params.get(name) ?? NaN));
	if (from < to) return { from: from.toISOString(), to: to.toISOString() };
	range = ranges.find((seconds) => seconds === Number(params.get("range"))) ?? range;
	return { seconds: range || ranges.at(-1) };
}

/**
 * @param {object} request
 * @returns {Promise<Report | null>}
 */
async function fetchReport(request) {
	try {
		const report = await call("balsa/history", request);
		text($("history-error"), "");
		return report;
	} catch (error) {
		text($("history-error"), `Failed to load the history: ${error.message}. Retrying.`);
		return null;
	}
}

/** @param {Record<string, string | number>} params */
function navigate(params) {
	location.hash = new URLSearchParams({ tab: "overview", ...params }).toString().replaceAll("%3A", ":");
}

function reset() {
	navigate({ range });
}

/**
 * @param {number} from In Unix milliseconds, like to.
 * @param {number} to
 */
function zoom(from, to) {
	navigate({ from: new Date(from).toISOString(), to: new Date(to).toISOString() });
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
