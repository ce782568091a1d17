// The headline above all tabs. It calls the cluster healthy only while the responses that say so are recent.

import { Refusal, call } from "/live/calls.js";
import { number, size } from "/live/cluster.js";
import { drawFindings, drawIdentity, drawVerdict } from "/live/health.js";
import { query } from "/live/query.js";
import { state } from "/live/state.js";
import { plural, update } from "/live/widgets.js";
import { $, element, text } from "/static/dom.js";

/** The ages beyond which a response no longer describes the present. A diagnosis waits for unreachable members. */
const statusAgeMaxMs = 5000;
const diagnosisAgeMaxMs = 10_000;

/**
 * @typedef {object} Headline
 * @property {string} summary
 * @property {Parameters<typeof drawVerdict>[1]} severity
 * @property {string} [subject]
 * @property {string} [facts]
 * @property {string} [reason] Shown on the tabs that do not show the findings.
 * @property {import("./health.js").Finding[]} [findings]
 * @property {boolean} [isOld] The tabs show what was read earlier.
 * @property {boolean} [hidesTabs]
 */

/** @returns {import("./query.js").Query<import("./health.js").Diagnosis>} */
export const diagnosis = () =>
	query("diagnosis", null, () => call("balsa/diagnosis"), { restMs: 1000, restFactor: 0 });

export function drawStatus() {
	const { value } = diagnosis();
	if (value) drawIdentity(value, state.cluster.asked?.name ?? "a removed member");
	const headline = state.connection === "ok" ? withAccess() : withoutAccess();
	const { summary, severity, subject, facts = "", reason, findings = [], isOld = false, hidesTabs } = headline;
	drawVerdict(summary, severity, subject);
	drawFindings(findings);
	text($("facts"), facts);
	const details = element("a", { href: "#tab=overview" }, "See the overview");
	update($("reason"), ...(reason ? [reason, " ", details] : []));
	update($("others"), ...(state.connection === "lost" ? otherConsoles() : []));
	document.body.classList.toggle("old", isOld);
	document.querySelector("main").hidden = !state.respondedAt || Boolean(hidesTabs && !state.draft);
}

/** @returns {Headline} */
function withAccess() {
	const { cluster, respondedAt, connectedAt } = state;
	const { value, error, readAt } = diagnosis();
	const known = { facts: clusterFacts(), findings: value?.findings };
	if (Date.now() - respondedAt > statusAgeMaxMs) {
		return { ...known, summary: `Waiting for ${servingName()} …`, severity: "waiting", facts: age(), isOld: true };
	}
	if (error) return { ...known, summary: `The diagnosis failed: ${error.message}.`, severity: "warning" };
	const checking = { ...known, summary: "Checking the cluster …", severity: "" };
	if (!value || readAt < connectedAt) return checking;
	const [worst] = value.findings ?? [];
	if (!value.healthy) {
		const more = value.findings?.length > 1 ? ` There are ${value.findings.length} findings.` : "";
		const [severity, reason] = [worst?.severity ?? "critical", worst && worst.problem + more];
		return { ...known, summary: value.summary, severity, subject: worst?.check ?? "", reason };
	}
	const silent = cluster.members.filter((m) => m.silent && isReachable(m, value)).map((m) => m.name);
	if (silent.length) return { ...known, summary: `Waiting for ${silent.join(", ")} …`, severity: "waiting" };
	if (Date.now() - readAt > diagnosisAgeMaxMs) return checking;
	return { ...known, summary: value.summary, severity: "healthy", subject: "" };
}

/** @type {(member: {id: string}, diagnosis: import("./health.js").Diagnosis) => boolean} By that diagnosis. */
const isReachable = (member, { members = [] }) =>
	members.some((m) => m.id === BigInt(member.id).toString(16) && /^(leader|follower|replica|learner)/.test(m.state));

/** @returns {Headline} */
function withoutAccess() {
	const { connection, connectionError, respondedAt } = state;
	if (connection === "link") {
		const facts = "balsa dev --tls prints a new one at each start. It is also in its directory, in certs/page.txt.";
		return { summary: "This page needs its whole link.", severity: "", facts };
	}
	// A member without a quorum takes seconds to reject a call, but tells anyone of the outage at once.
	const isSlow = connection !== "connecting" || performance.now() > 1000;
	const options = { restMs: 1500, restFactor: 0, isPublic: true };
	const { value, error } = isSlow ? query("outage", null, () => call("balsa/outage"), options) : {};
	if (value?.healthy === false && !error) {
		const states = value.members.map((m) => `${m.name}: ${m.state}`).join(" · ");
		const why = connection === "login" ? " Details are hidden: signing in needs a quorum and intact data." : "";
		const { summary, findings } = value;
		return { summary, severity: "critical", findings, facts: `${states}.${why}`, isOld: true, hidesTabs: true };
	}
	if (connection === "connecting") return { summary: "Connecting to the cluster …", severity: "" };
	// Otherwise the loss of this member would look like the end of the outage.
	const isLost = connection === "lost" || (error && !(error instanceof Refusal));
	if (!isLost) return { summary: "Please sign in.", severity: "" };
	const subject = respondedAt ? `${servingName()}, which serves this page,` : "The server of this page";
	const why = connection === "lost" && connectionError ? `: ${connectionError}` : "";
	return {
		summary: `${subject} is not responding${why}.`,
		severity: "critical",
		facts: `${respondedAt ? age() : ""} This page resumes as soon as the server responds.`,
		findings: diagnosis().value?.findings,
		isOld: true,
	};
}

const servingName = () => state.cluster.asked?.name ?? "a removed member";

const age = () => `The data below is at least ${Math.round((Date.now() - state.respondedAt) / 1000)} s old.`;

function clusterFacts() {
	const { leader, asked, rate, term } = state.cluster;
	const writes = !rate ? "no writes now" : rate < 1.5 ? "few writes" : `${number(rate)} writes per second`;
	const facts = [
		leader ? `${leader.name} leads, in term ${term}` : `Term ${term}`,
		asked && plural(asked.keys, "key"),
		asked && size(asked.store_bytes),
		leader && rate !== null && writes, // a leader that this member cannot reach may still accept writes
	];
	return facts.filter(Boolean).join(" · ");
}

function otherConsoles() {
	const { cluster } = state;
	return (cluster.now?.members ?? []).flatMap((m) => {
		const href = m !== cluster.asked && !m.silent && m.client_urls?.find((url) => /^https?:\/\//.test(url));
		return href ? [element("li", {}, element("a", { href }, `Open the console of ${m.name}`))] : [];
	});
}
