// The overview's cards for backup, certificates and takeover. Whether they need attention is the diagnosis' verdict.

import { manualLink } from "/live/advice.js";
import { clock, date, day, span } from "/live/dates.js";
import { drawRows, update } from "/live/widgets.js";
import { $, element, text } from "/static/dom.js";

/** @typedef {import("/live/health.js").Diagnosis} Diagnosis */
/** @typedef {{state: string, rows: Record<string, string | undefined>}} Contents */

const cards = [
	{ check: "backup", title: "Backup", docs: "docs/operate/backup.md", describe: describeBackup },
	{ check: "certificate", title: "Certificates", docs: "docs/operate/tls.md", describe: describeCertificates },
	{ check: "takeover", title: "Takeover", docs: "docs/operate/disaster-recovery.md", describe: describeTakeover },
];

/** @param {Diagnosis} diagnosis */
export function drawSafeguards(diagnosis) {
	for (const { check, title, docs, describe } of cards) {
		const contents = describe(diagnosis);
		if (!contents) {
			$(check)?.remove();
			continue;
		}
		const card = $(check) ?? $("safeguards").appendChild(newCard(check));
		const { state, rows } = contents;
		const wrong = Boolean(diagnosis.findings?.some((f) => f.check === check && f.severity !== "notice"));
		update(card.querySelector("h3"), manualLink(docs, diagnosis.cluster?.versions?.[0] ?? "", title));
		text(card.querySelector(".role"), wrong ? "needs attention" : state);
		card.querySelector(".role").classList.toggle("wrong", wrong);
		drawRows(card.querySelector("dl"), rows);
	}
}

/** @param {string} id */
function newCard(id) {
	const header = element("header", {}, element("h3"), element("span", { class: "role" }));
	return element("li", { id }, header, element("dl"));
}

/** @type {(diagnosis: Diagnosis) => Contents} */
function describeBackup({ backup, time }) {
	if (!backup) return { state: "off", rows: { Archive: "None. Set --backup-url for continuous backup." } };
	const { oldest, newest, lastFull, confirmed } = backup;
	const moment = (at) => `${day(at)} ${clock(at)}`;
	const from = oldest ? `from ${moment(oldest)}\nto` : "up to";
	const caveat = confirmed ? "" : ", but a restore may not reach that moment";
	return {
		state: confirmed ? "on" : "not confirmed",
		rows: {
			Age: newest ? span(newest, time) + caveat : "no restorable moment is known",
			[confirmed ? "Restorable" : "Archived"]: newest && `${from} ${moment(newest)}`,
			"Full backup": lastFull && `${span(lastFull, time)} ago`,
		},
	};
}

/** @type {(diagnosis: Diagnosis) => Contents | undefined} */
function describeTakeover({ takeover }) {
	return takeover && { state: "manual", rows: { Loss: takeover.summary } };
}

/** @type {(diagnosis: Diagnosis) => Contents} */
function describeCertificates({ members = [], time }) {
	const all = members
		.flatMap(({ name, certificates = [] }) => certificates.map((c) => ({ ...c, name })))
		.sort((a, b) => Date.parse(a.notAfter) - Date.parse(b.notAfter));
	const missing = members.filter((m) => m.state === "unreachable").map((m) => m.name);
	const first = (side) => {
		const { notAfter, subject, name } = all.find((c) => c.side === side || c.side === `${side} CA`) ?? {};
		if (!notAfter) return missing.length ? "none on the members that respond" : "none";
		const isValid = Date.parse(notAfter) > Date.parse(time);
		const when = isValid ? `expires in ${span(time, notAfter)}` : `expired ${span(notAfter, time)} ago`;
		return `${when}, on ${date(notAfter)}\n${subject} on ${name}`;
	};
	const rows = { Clients: first("client"), Peers: first("peer"), "Not checked": missing.join(", ") };
	return { state: all.length ? "first to expire" : "", rows };
}
