// The overview's charts: one line per member, with a shared cursor, stalls as bands and events as markers.

import { size, time } from "/live/cluster.js";
import { colorOf } from "/live/colors.js";
import { clock, day } from "/live/dates.js";
import uPlot from "/live/vendor/uPlot.esm.js";
import { $, element, text } from "/static/dom.js";

/** @typedef {import("/live/overview.js").Report} Report */

/**
 * @typedef {object} Chart
 * @property {string} title
 * @property {string} metric The name of the series, to which the selected statistic is appended if it has several.
 * @property {boolean} [statistics]
 * @property {(value: number) => string} format
 * @property {number} floor The lowest top of the y axis, so that noise does not look like a peak.
 * @property {HTMLElement} [figure]
 * @property {uPlot} [plot]
 */

const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });
const count = (n) => compact.format(Number(n.toFixed(3)));
const latency = (ms) => (ms ? time(ms) : "0");

/** @type {Chart[]} */
const charts = [
	{ title: "Writes per second", metric: "writes", format: count, floor: 1 },
	{ title: "Write latency", metric: "write", statistics: true, format: latency, floor: 2 },
	{ title: "WAL fsync latency", metric: "fsync", statistics: true, format: latency, floor: 2 },
	{ title: "Round-trip time to the slowest peer", metric: "rtt", format: latency, floor: 2 },
	{ title: "Reads per second", metric: "reads", format: count, floor: 1 },
	{ title: "Read latency", metric: "read", statistics: true, format: latency, floor: 2 },
	{ title: "Failed requests per second", metric: "failures", format: count, floor: 1 },
	{ title: "CPU cores used", metric: "cpu", format: count, floor: 0.1 },
	{ title: "Store size", metric: "storeBytes", format: size, floor: 1000 },
	{ title: "Free disk space", metric: "diskFreeBytes", format: size, floor: 1000 },
];

const height = 140;
const markerReach = 6; // how close, in pixels, the cursor must be to a marker

/** @type {Report | undefined} */
let report;
/** @type {Report["members"]} Those that have a line. */
let members = [];
/** @type {(from: number, to: number) => void} */
let onZoom;

const css = (property) => getComputedStyle(document.documentElement).getPropertyValue(property);

/**
 * @param {(from: number, to: number) => void} zoom Called with the period that the user has dragged over.
 * @param {() => void} reset Called on a double click.
 */
export function startCharts(zoom, reset) {
	onZoom = zoom;
	for (const chart of charts) {
		const caption = element("figcaption", {}, element("b", {}, chart.title), element("ul"));
		chart.figure = element("figure", { "data-metric": chart.metric, dblclick: reset }, caption, element("div"));
		$("charts").append(chart.figure);
	}
	new ResizeObserver(() => requestAnimationFrame(resize)).observe($("charts"));
	$("statistic").addEventListener("change", () => report && redraw(report));
	matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => {
		for (const { plot } of charts) plot?.redraw();
	});
}

function resize() {
	for (const { plot, figure } of charts) {
		const width = figure.lastChild.clientWidth;
		if (width && width !== plot?.width) plot?.setSize({ width, height });
	}
}

/** @param {Report} latest */
export function drawCharts(latest) {
	if (latest !== report) redraw(latest);
}

/** @param {Report} latest */
function redraw(latest) {
	const names = (list) => list.map((m) => m.id + m.name).join();
	const sorted = latest.members.toSorted((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
	const changed = names(sorted) !== names(members);
	[report, members] = [latest, sorted];
	const [from, step] = [Date.parse(report.from), report.stepSeconds * 1000];
	const times = Array.from({ length: (Date.parse(report.to) - from) / step }, (_, i) => from + (i + 0.5) * step);
	for (const chart of charts) {
		const statistic = $("statistic").selectedOptions[0];
		const metric = chart.metric + (chart.statistics ? statistic.value : "");
		const data = [times, ...members.map((m) => m.series?.[metric] ?? times.map(() => null))];
		if (chart.statistics) text(chart.figure.querySelector("b"), `${chart.title}, ${statistic.text}`);
		if (changed) createPlot(chart, data);
		else chart.plot.setData(data);
		drawLegend(chart, chart.plot);
	}
	const missing = members.filter((m) => m.error).map((m) => `No history from ${m.name}: ${m.error}.`);
	text($("history-missing"), missing.join(" "));
}

/**
 * @param {Chart} chart
 * @param {(number | null)[][]} data
 */
function createPlot(chart, data) {
	chart.plot?.destroy();
	const entries = members.map((m) => {
		const entry = element("li", {}, `${m.name} `, element("span"));
		entry.style.setProperty("--color", `var(${colorOf(m.id)})`);
		return entry;
	});
	chart.figure.querySelector("ul").replaceChildren(...entries);
	const axis = { stroke: () => css("--quiet"), font: `11px ${css("--text")}`, ticks: { show: false }, gap: 4 };
	const grid = { stroke: () => css("--grid"), width: 1 };
	const line = (m) => ({
		stroke: () => css(colorOf(m.id)),
		width: 1.5,
		points: { show: false, filter: isolatedPoints, size: 3, fill: () => css(colorOf(m.id)) },
	});
	const options = {
		width: chart.figure.lastChild.clientWidth || 300,
		height,
		ms: 1,
		padding: [10, 14, 0, 0],
		legend: { show: false },
		cursor: { y: false, sync: { key: "history" }, drag: { setScale: false, dist: 5 }, points: { size: 6 } },
		scales: {
			x: { range: () => [Date.parse(report.from), Date.parse(report.to)] },
			y: { range: (_, min, max) => [0, Math.max(1.05 * max, chart.floor)] },
		},
		axes: [
			{ ...axis, grid, size: 22, space: 64, values: timeLabels },
			{ ...axis, grid, size: 52, space: 24, values: (_, ticks) => ticks.map(chart.format) },
		],
		series: [{}, ...members.map(line)],
		hooks: { drawAxes: [drawMarkers], setCursor: [(plot) => drawLegend(chart, plot)], setSelect: [select] },
	};
	chart.plot = new uPlot(options, data, chart.figure.lastChild);
	chart.plot.over.addEventListener("mousemove", () => describeCursor(chart.plot));
	chart.plot.over.addEventListener("mouseleave", () => ($("tooltip").hidden = true));
}

/** Labels the time axis: with the day at midnight, and with seconds only if the ticks need them. */
function timeLabels(plot, ticks, axis, space, increment) {
	return ticks.map((at) => (clock(at) === "00:00:00" ? day(at) : clock(at).slice(0, increment < 60_000 ? 8 : 5)));
}

/** Returns the indexes of the values between two gaps, which no line would show. */
function isolatedPoints(plot, series) {
	const values = plot.data[series];
	return [...values.keys()].filter((i) => values[i] != null && values[i - 1] == null && values[i + 1] == null);
}

/** @param {uPlot} plot */
function select(plot) {
	const { left, width } = plot.select;
	if (!width) return;
	onZoom(plot.posToVal(left, "x"), plot.posToVal(left + width, "x"));
	for (const chart of charts) chart.plot.setSelect({ left: 0, width: 0 }, false);
}

/**
 * Shows each member's value at the cursor or, without a cursor, at the end of the period.
 * @param {Chart} chart
 * @param {uPlot} plot
 */
function drawLegend(chart, plot) {
	const at = plot.cursor.idx;
	chart.figure.querySelectorAll("li span").forEach((span, i) => {
		const values = plot.data[i + 1];
		const value = at == null ? values.slice(-3).findLast((v) => v != null) : values[at];
		text(span, value == null ? "–" : chart.format(value));
	});
}

/** @param {uPlot} plot */
function drawMarkers(plot) {
	const { ctx, bbox } = plot;
	const x = (at) => Math.min(Math.max(plot.valToPos(Date.parse(at), "x", true), bbox.left), bbox.left + bbox.width);
	const unit = devicePixelRatio;
	ctx.save();
	ctx.fillStyle = css("--stall");
	for (const { at, end } of report.stalls) {
		ctx.fillRect(x(at) - 2 * unit, bbox.top, x(end) - x(at) + 4 * unit, bbox.height);
	}
	ctx.fillStyle = css("--strong");
	ctx.beginPath();
	for (const { at } of report.events) {
		ctx.moveTo(x(at), bbox.top - unit);
		ctx.lineTo(x(at) - 3.5 * unit, bbox.top - 7 * unit);
		ctx.lineTo(x(at) + 3.5 * unit, bbox.top - 7 * unit);
	}
	ctx.fill();
	ctx.restore();
}

/**
 * Shows the time at the cursor, and the stalls and events near it.
 * @param {uPlot} plot
 */
function describeCursor(plot) {
	const { left } = plot.cursor;
	const [from, at, to] = [-markerReach, 0, markerReach].map((offset) => plot.posToVal(left + offset, "x"));
	const near = (e) => Date.parse(e.at) <= to && Date.parse(e.end ?? e.at) >= from;
	const lines = [
		...report.stalls.filter(near).map((s) => `Stall: ${s.text}`),
		...report.events.filter(near).map((e) => e.text).reverse(),
	];
	if (lines.length > 5) lines.splice(4, Infinity, `and ${lines.length - 4} more`);
	const tooltip = $("tooltip");
	const heading = element("b", {}, `${day(at)} ${clock(at)}`);
	tooltip.replaceChildren(heading, ...lines.map((line) => element("p", {}, line)));
	tooltip.hidden = false;
	const box = plot.over.getBoundingClientRect();
	tooltip.style.left = `${Math.max(0, Math.min(box.left + left + 8, innerWidth - tooltip.offsetWidth - 20))}px`;
	tooltip.style.top = `${box.bottom + 22}px`;
}
