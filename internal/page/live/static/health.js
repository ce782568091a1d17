// The header, the verdict and the findings. They come from the server's diagnosis: this page has no checks of its own.

import { manualLink, renderAdvice, withLinks } from "/live/advice.js";
import { $, element, tell, text } from "/static/dom.js";

/**
 * @typedef {object} Finding
 * @property {string} check
 * @property {"critical" | "warning" | "notice"} severity
 * @property {string[]} [members]
 * @property {string} problem
 * @property {string[]} [evidence]
 * @property {string} [advice]
 * @property {string[]} [commands]
 * @property {string} [docs]
 */

/**
 * @typedef {object} Diagnosis The response of /v3/balsa/diagnosis.
 * @property {string} time
 * @property {boolean} [healthy]
 * @property {string} summary
 * @property {{name?: string, id?: string, versions?: string[]}} [cluster]
 * @property {{id: string, state: string, peerURLs?: string[], clientURLs?: string[], downSince?: string}[]} [members]
 * @property {{oldest?: string, newest?: string, lastFull?: string, confirmed: boolean}} [backup]
 * @property {{summary: string}} [takeover] Only with replicas.
 * @property {string[]} [notes]
 * @property {Finding[]} [findings] The worst first.
 */

let identity = "Balsa"; // for the title
/** @type {Map<string, HTMLElement>} The findings on the page, by check and members. */
let shown = new Map();
let told = "";
let version = ""; // selects the manual

/**
 * @param {Diagnosis} diagnosis
 * @param {string} serving The name of the member that serves this page.
 */
export function drawIdentity({ cluster = {}, notes = [] }, serving) {
	const { name = "", id, versions = [] } = cluster;
	version = versions[0] ?? "";
	text($("cluster-name"), name);
	const parts = [id && `Cluster ${id}`, versions.length && `version ${versions.join(", ")}`, `served by ${serving}`];
	text($("identity"), parts.filter(Boolean).join(" · "));
	identity = `${name || id} on ${serving} – Balsa ${versions.join(", ")}`;
	fill($("notes"), notes, (note) => element("li", {}, ...withLinks(note, version)));
}

/**
 * @param {string} summary
 * @param {"healthy" | "waiting" | Finding["severity"] | ""} state
 * @param {string} [subject] Screen readers are told when this or the state changes, and not of each new figure.
 */
export function drawVerdict(summary, state, subject = summary) {
	const wrong = state === "critical" || state === "warning";
	text($("verdict"), summary);
	$("verdict").className = wrong ? `${state} wrong` : state;
	document.title = state === "healthy" ? identity : `${wrong ? "⚠ " : ""}${summary.replace(/\.$/, "")} – ${identity}`;
	if (told !== state + subject) tell(summary);
	told = state + subject;
}

/**
 * Updates the findings in place, so that an open one stays open and a selected command stays selected.
 * @param {Finding[]} findings
 */
export function drawFindings(findings) {
	const before = shown;
	shown = new Map();
	for (const finding of findings) {
		let key = `${finding.check} ${finding.members ?? ""}`;
		while (shown.has(key)) key += "+";
		shown.set(key, before.get(key) ?? newFinding(finding.severity !== "notice" && shown.size < 2));
		fillFinding(shown.get(key), finding);
	}
	for (const [key, item] of before) if (!shown.has(key)) item.remove();
	const list = $("findings");
	[...shown.values()].forEach((item, i) => list.children[i] === item || list.insertBefore(item, list.children[i]));
}

/** @param {boolean} open */
function newFinding(open) {
	const part = (tag, name) => element(tag, { class: name });
	const summary = element("summary", {}, part("span", "severity"), part("span", "problem"));
	const body = [part("ul", "evidence"), part("div", "advice"), part("small", "docs")];
	return element("li", {}, element("details", { open }, summary, ...body));
}

/**
 * @param {HTMLElement} item
 * @param {Finding} finding
 */
function fillFinding(item, { severity, problem, evidence, advice = "", commands, docs }) {
	item.className = severity;
	const part = (name) => item.querySelector(`.${name}`);
	text(part("severity"), severity);
	fill(part("problem"), [problem], (line) => withLinks(line, version));
	fill(part("evidence"), evidence ?? [], (line) => element("li", {}, ...withLinks(line, version)));
	fill(part("advice"), [{ advice, commands }], () => renderAdvice(advice, commands ?? [], version));
	fill(part("docs"), docs ? [docs] : [], (path) => ["See ", manualLink(path, version)]);
}

/**
 * @template T
 * @param {HTMLElement} target
 * @param {T[]} texts
 * @param {(text: T) => Node | (Node | string)[]} render
 */
function fill(target, texts, render) {
	if (target.dataset.texts === JSON.stringify(texts)) return;
	target.dataset.texts = JSON.stringify(texts);
	target.replaceChildren(...texts.flatMap(render));
}
