// The members' cards, and the write latency by step.

import { number, size, time } from "/live/cluster.js";
import { colorOf } from "/live/colors.js";
import { ago, clock, day } from "/live/dates.js";
import { drawRows } from "/live/widgets.js";
import { $, element, text } from "/static/dom.js";

const cards = new Map(); // by the member's id

// drawCluster draws the members' figures. Their states come from the diagnosis, which is undefined until it arrives.
export function drawCluster(cluster, diagnosis) {
	drawSteps(cluster);

	for (const [id, card] of cards) {
		if (cluster.member(id)) continue;
		card.all.remove(); // it was removed
		cards.delete(id);
	}
	cluster.members.forEach((m, i) => {
		if (!cards.has(m.id)) cards.set(m.id, newCard(m));
		const card = cards.get(m.id);
		if ($("members").children[i] !== card.all)
			$("members").insertBefore(card.all, $("members").children[i] ?? null);
		drawCard(card, m, cluster, diagnosis);
	});
}

const hexID = (m) => BigInt(m.id).toString(16);

function newCard(m) {
	const card = { name: element("h3"), role: element("span", { class: "role" }), list: element("dl") };
	card.all = element("li", { class: "member" }, element("header", {}, card.name, card.role), card.list);
	card.all.style.setProperty("--color", `var(${colorOf(hexID(m))})`);
	card.name.title = `Member ${hexID(m)}`;
	return card;
}

function drawCard(card, m, cluster, diagnosis) {
	const known = diagnosis?.members?.find((other) => other.id === hexID(m)) ?? {};
	text(card.name, m.name);
	text(card.role, known.state ?? "");
	card.all.classList.toggle("leads", known.state === "leader");
	card.all.classList.toggle("silent", known.state === "unreachable");
	drawRows(card.list, {
		Clients: (known.clientURLs ?? m.client_urls)?.join(" "),
		Lag: known.replica?.summary,
		...(m.silent ? absence(m, known, diagnosis) : figures(m, known, cluster)),
		Version: diagnosis?.cluster?.versions?.length > 1 && known.version,
	});
}

// absence describes a member that does not report its figures.
function absence(m, { peerURLs, downSince, error }, diagnosis) {
	const finding = diagnosis?.findings?.find((f) => f.members?.includes(m.name));
	return {
		Peers: peerURLs?.join(" "),
		Since: downSince && `${day(downSince)} ${clock(downSince)}, ${ago(downSince, diagnosis.time)}`,
		Error: error ?? m.silent,
		Next: finding && (finding.commands?.[0] ?? "See the advice above."),
	};
}

function figures(m, { memory, links }, cluster) {
	const behind = cluster.behind(m);
	const fsync = cluster.took(m, "sync");
	const quota = m.quota_bytes ? `, ${Math.round((100 * m.store_bytes) / m.quota_bytes)}% of quota` : "";
	return {
		Log: `at entry ${number(m.durable)}${behind ? `, ${number(behind)} behind` : ""}`,
		Applied: `${number(m.applied)} of ${number(m.commit)} committed`,
		Links: links?.map(describeLink).join("\n"),
		Fsync: fsync ? `${time(fsync.ms)} mean${fsync.now ? "" : " since start"}` : "–",
		Store: size(m.store_bytes) + quota,
		Memory: memory && `${size(memory.used)} of ${size(memory.limit)}`,
		Disk: m.disk_bytes && `${size(m.disk_free_bytes)} free of ${size(m.disk_bytes)}`,
	};
}

function describeLink({ to, down, rtt, snapshot }) {
	if (down) return `${to}: down`;
	return `${to}: ${rtt ? `${time(rtt / 1e6)} RTT` : "up"}${snapshot ? ", sending a snapshot" : ""}`;
}

function drawSteps({ steps, leader, answers }) {
	$("steps").hidden = !steps;
	if (!leader) return text($("waits"), "No leader responds, and only the leader measures this.");
	const seconds = Math.round((answers.at(-1).at - answers[0].at) / 1000);
	if (!steps) return text($("waits"), seconds ? `There were no writes in the last ${seconds} s.` : "Measuring …");
	const all = steps.reduce((sum, s) => sum + s.ms, 0);
	const most = steps.reduce((a, b) => (b.ms > a.ms ? b : a));
	text($("waits"), `A write to ${leader.name} takes about ${time(all)}. It waits most for ${most.long}.`);
	const list = $("steps");
	while (list.children.length < steps.length) list.append(element("li", {}, element("span"), element("b")));
	steps.forEach((s, i) => {
		const li = list.children[i];
		li.className = s.kind;
		li.style.setProperty("--part", (s.ms / all).toFixed(3));
		text(li.firstChild, s.words);
		text(li.lastChild, time(s.ms));
	});
}
