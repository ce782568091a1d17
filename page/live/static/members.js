// How the cluster is, for people: a sentence, what is wrong, each member, and what a write waits for.

import { number, size, time } from "/live/cluster.js";
import { $, element, tell, text } from "/static/dom.js";

const cards = new Map(); // by the member's id

export function drawCluster(cluster) {
	const troubles = cluster.troubles,
		n = cluster.members.length;
	const well = n === 1 ? "The member is healthy" : `All ${n} members are healthy`;
	drawVerdict(troubles[0]?.words ?? well, troubles[0]?.all ?? `${well}.`, troubles.length > 0);
	drawFacts(cluster);
	drawTroubles(troubles.slice(1).map((t) => t.all));
	drawSteps(cluster.steps, cluster.leader);

	for (const [id, card] of cards) {
		if (cluster.member(id)) continue;
		card.all.remove(); // it is no member any more
		cards.delete(id);
	}
	cluster.members.forEach((m, i) => {
		if (!cards.has(m.id)) cards.set(m.id, newCard());
		const card = cards.get(m.id);
		if ($("members").children[i] !== card.all)
			$("members").insertBefore(card.all, $("members").children[i] ?? null);
		drawCard(card, m, cluster);
	});
}

// drawVerdict says how things are. Who hears the page, or sees its tab alone, is told when that changes, and not of
// each new figure.
export function drawVerdict(words, all, wrong) {
	text($("verdict"), all);
	$("verdict").classList.toggle("wrong", wrong);
	const title = `${wrong ? "⚠ " : ""}${words} – Balsa`;
	if (document.title === title) return;
	document.title = title;
	tell(words);
}

function drawFacts(cluster) {
	const { leader, asked, rate, term } = cluster;
	const facts = [
		leader ? `${leader.name} leads, in term ${term}` : `Term ${term}`,
		`${number(asked.keys)} ${asked.keys === 1 ? "key" : "keys"}`,
		size(asked.store_bytes),
		!leader || !rate ? "no writes now" : rate < 1.5 ? "few writes" : `${number(rate)} writes per second`,
	];
	text($("facts"), facts.join(" · "));
}

function drawTroubles(troubles) {
	const list = $("troubles");
	while (list.children.length > troubles.length) list.lastChild.remove();
	while (list.children.length < troubles.length) list.append(element("li"));
	troubles.forEach((words, i) => text(list.children[i], words));
}

const rows = ["Log", "Disk", "Network", "Store"];

function newCard() {
	const card = {
		name: element("h2"),
		role: element("span", { class: "role" }),
		why: element("p"),
		list: element("dl"),
	};
	for (const name of rows) {
		const [value, bar] = [element("span"), element("i", { "aria-hidden": "true" })];
		card[name] = { value, bar, row: element("div", {}, element("dt", {}, name), element("dd", {}, value, bar)) };
		card.list.append(card[name].row);
	}
	card.all = element("li", { class: "member" }, element("header", {}, card.name, card.role), card.why, card.list);
	return card;
}

function roleOf(m, leads) {
	if (leads) return "leads";
	if (m.older) return "older version";
	if (m.silent) return "no response";
	if (m.learner) return "learns";
	return m.leader && m.leader !== "0" ? "follows" : "sees no leader";
}

function drawCard(card, m, cluster) {
	const leads = cluster.leader === m;
	text(card.name, m.name);
	text(card.role, roleOf(m, leads));
	card.all.classList.toggle("leads", leads);
	card.all.classList.toggle("silent", Boolean(m.silent) && !m.older);
	card.why.hidden = !m.silent;
	card.list.hidden = Boolean(m.silent);
	text(card.why, m.silent ?? "");
	if (m.silent) return;

	const behind = cluster.behind(m);
	const last = Math.max(1, ...cluster.members.map((other) => other.last));
	set(
		card.Log,
		// Without a leader nobody here knows how far others have got.
		behind ? `${number(behind)} behind` : `at entry ${number(m.durable)}${cluster.leader ? ", up to date" : ""}`,
		m.durable / last,
		behind > 0,
	);

	const disk = cluster.disk(m);
	set(
		card.Disk,
		disk ? `${disk.slow ? "slow, " : ""}${time(disk.ms)} per write${disk.now ? "" : " on average"}` : "–",
		disk && share(disk.ms),
		Boolean(disk?.slow),
	);

	const { leader } = cluster;
	const pings = (leads ? cluster.members.filter((other) => other !== m && !other.silent) : [m])
		.map((other) => leader && cluster.took(leader, "ping", other.id)?.ms)
		.filter(Boolean);
	const ping = pings.length ? Math.max(...pings) : null;
	set(
		card.Network,
		ping ? `${time(ping)} ${leads ? "to the others" : `from ${leader.name}`}` : "–",
		ping && share(ping),
		false,
	);

	const full = m.quota_bytes ? m.store_bytes / m.quota_bytes : null;
	const room = full === null ? m.disk_bytes && `${size(m.disk_free_bytes)} free` : `${Math.round(100 * full)}% full`;
	set(card.Store, [size(m.store_bytes), room].filter(Boolean).join(", "), full, full > 0.9);
}

// share is how long the bar of a time is. Each tenth part of a second is as much as a hundredth was: a slow disk takes
// a hundred times as long as a good one, and both are to be seen.
const share = (ms) => Math.min(1, Math.max(0.02, Math.log10(ms / 0.05) / 4));

function set({ value, bar, row }, words, part, wrong) {
	text(value, words);
	bar.hidden = part === null;
	bar.style.setProperty("--part", (part ?? 0).toFixed(3));
	row.classList.toggle("wrong", wrong);
}

function drawSteps(steps, leader) {
	$("write").hidden = !steps;
	if (!steps) return;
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

// drawLost says that the server of this page does not answer, and where others are.
export function drawLost(cluster, since, why) {
	const name = cluster.now ? cluster.asked?.name : null;
	const words = `${name ? `${name}, which serves this page,` : "The server of this page"} is not responding`;
	drawVerdict(words, why ? `${words}: ${why}.` : `${words}.`, true);
	$("overview").classList.add("old");
	text(
		$("facts"),
		cluster.now
			? `The data below is ${Math.round(since / 1000)} s old. This page resumes as soon as the server responds.`
			: "This page resumes as soon as it responds.",
	);
	const others = (cluster.now?.members ?? [])
		.filter((m) => m !== cluster.asked && !m.silent)
		.flatMap((m) =>
			(m.client_urls ?? [])
				.filter((u) => /^https?:\/\//.test(u))
				.slice(0, 1)
				.map((url) => ({ m, url })),
		);
	if ($("troubles").dataset.lost) return;
	$("troubles").dataset.lost = "yes";
	$("troubles").replaceChildren(
		...others.map(({ m, url }) => element("li", {}, element("a", { href: url }, `Open ${m.name}’s page`))),
	);
}

// drawFound takes back what drawLost has drawn.
export function drawFound() {
	$("overview").classList.remove("old");
	if (!$("troubles").dataset.lost) return;
	delete $("troubles").dataset.lost;
	$("troubles").replaceChildren();
}
