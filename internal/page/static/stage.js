// The picture: members in a ring, links between them, messages on their way.

import { isBeat, isCut, isMember, leaderOf, shown, termAt } from "/static/cluster.js";
import { labelOf, letters } from "/static/commands.js";
import { text } from "/static/dom.js";

const still = matchMedia("(prefers-reduced-motion: reduce)");
const radius = 40;

const make = (name, attributes = {}, ...inside) => {
	const e = document.createElementNS("http://www.w3.org/2000/svg", name);
	for (const [key, value] of Object.entries(attributes)) e.setAttribute(key, value);
	e.append(...inside);
	return e;
};
const set = (e, attributes) => {
	for (const [key, value] of Object.entries(attributes)) {
		if (e.getAttribute(key) !== String(value)) e.setAttribute(key, value);
	}
};

const layers = ["member", "link", "message"]; // as the tab key goes through them

export class Stage {
	// chosen is called with the member, link or message that somebody points at.
	constructor(svg, chosen) {
		this.svg = svg;
		this.layers = layers.map(() => make("g"));
		svg.replaceChildren(...this.layers);
		this.parts = layers.map(() => new Map());
		this.chosen = chosen;
	}

	draw(c, entries, now, selected) {
		// Message IDs repeat in another run, and after a rewind: an element that stayed would keep its old label.
		if (entries !== this.entries) this.keep(2, []);
		this.entries = entries;
		const members = shown(c);
		const places = this.arrange(members);
		const pairs = members.flatMap((a, i) =>
			members
				.slice(i + 1)
				.filter((b) => !a.unseen || !b.unseen)
				.map((b) => ({ id: `${a.id}/${b.id}`, a: a.id, b: b.id })),
		);
		const messages = Object.entries(c.messages)
			.map(([key, message]) => ({ ...message, key }))
			.filter((message) => places.has(message.from) && places.has(message.to))
			.filter((message) => !still.matches || !isBeat(message)); // where nothing moves, heartbeats would blink
		this.keep(0, members, "id", newMember, (e, m) =>
			drawMember(e, m, places.get(m.id), c, now, selected === m.id),
		);
		this.keep(1, pairs, "id", newLink, (e, l) => drawLink(e, l, places, isCut(c, l.a, l.b)));
		for (const m of messages) m.label = isBeat(m) ? null : label(m, c, entries);
		this.keep(2, messages, "key", newMessage, (e, m) => drawMessage(e, m, places, now));
	}

	// arrange scales the picture to the space that it has, and returns the members' places on a ring that fills it.
	arrange(members) {
		const { clientWidth, clientHeight } = this.svg;
		const scale = Math.min(1.5, clientWidth / 390, clientHeight / (members.length > 3 ? 330 : 280)) || 1;
		const [width, height] = [Math.round(clientWidth / scale), Math.round(clientHeight / scale)];
		set(this.svg, { viewBox: `0 0 ${width} ${height}` });
		const angles = members.map((_, i) => (2 * Math.PI * i) / members.length - Math.PI / 2);
		const [top, bottom] = [radius + 26, height - radius - 26]; // there is a line of text beyond a member
		const ry = (bottom - top) / Math.max(1, 1 + Math.max(...angles.map(Math.sin)));
		const rx = Math.min(1.7 * ry, (width / 2 - radius - 18) / Math.max(0.5, ...angles.map(Math.cos)));
		const cy = top + ry + (members.length === 1 ? ry / 2 : 0);
		const place = (angle) => ({
			x: width / 2 + rx * Math.cos(angle),
			y: cy + ry * Math.sin(angle),
			isHigh: Math.sin(angle) < -0.1,
		});
		return new Map(members.map((m, i) => [m.id, place(angles[i])]));
	}

	// keep has one element for each thing of a layer, and draws it.
	keep(layer, things, key, create, draw) {
		const parts = this.parts[layer];
		const here = new Set(things.map((thing) => thing[key]));
		for (const [id, part] of parts) {
			if (!here.has(id)) {
				part.e.remove();
				parts.delete(id);
			}
		}
		for (const thing of things) {
			let part = parts.get(thing[key]);
			if (!part) {
				part = { e: create(thing) };
				const choose = () => this.chosen(layers[layer], part.thing);
				set(part.e, { role: "button", tabindex: 0 });
				part.e.addEventListener("click", choose);
				part.e.addEventListener("keydown", (event) => {
					if (event.key !== "Enter" && event.key !== " ") return;
					event.preventDefault();
					event.stopPropagation();
					choose();
				});
				parts.set(thing[key], part);
				this.layers[layer].append(part.e);
			}
			part.thing = thing;
			draw(part.e, thing);
		}
	}
}

// Links.

const newLink = () => make("g", { class: "link" }, make("line"), make("line", { class: "reach" }), make("text"));

function drawLink(e, { a, b }, places, cut) {
	const [from, to] = [places.get(a), places.get(b)];
	const part = (radius + 12) / Math.hypot(to.x - from.x, to.y - from.y); // it ends where members begin
	const [dx, dy] = [(to.x - from.x) * part, (to.y - from.y) * part];
	const ends = { x1: from.x + dx, y1: from.y + dy, x2: to.x - dx, y2: to.y - dy };
	for (const line of e.querySelectorAll("line")) set(line, ends);
	set(e, {
		class: cut ? "link cut" : "link",
		"aria-label": cut
			? `n${a} and n${b} are partitioned: restore the link`
			: `cut the link between n${a} and n${b}`,
	});
	set(e.lastChild, { x: (from.x + to.x) / 2, y: (from.y + to.y) / 2 + 5 });
	text(e.lastChild, cut ? "✕" : "");
}

// Messages.

// label returns what a message says in a word or two, and what kind of word that is.
export function label(m, c, entries) {
	const granted = m.text.includes("granted");
	switch (m.what) {
		case "RequestVote":
			return m.text.includes("pre-vote") ? ["pre-vote", "ask"] : ["RequestVote", "ask"];
		case "RequestVoteReply":
			return granted ? ["yes", "yes"] : ["no", "no"];
		case "AppendEntries":
			return [carried(m, c, entries), "entries"];
		case "AppendEntriesReply":
			return ["log mismatch", "no"];
		case "InstallSnapshot":
			return ["snapshot", "entries"];
		case "InstallSnapshotReply":
			return ["ack", "yes"];
		case "ForwardProposals":
			return ["proposal", "entries"];
		case "ReadIndex":
			return ["ReadIndex", "ask"];
		case "ReadIndexReply":
			return ["read index", "yes"];
		case "TimeoutNow":
			return ["TimeoutNow", "ask"];
	}
	return [m.what, "other"];
}

// carried names the entries of an AppendEntries as the logs do, or counts them if there are many or they are unknown.
function carried(m, c, entries) {
	const ends = [...m.text.matchAll(/(\d+):t(\d+)(?=[\].])/g)].map((found) => found.slice(1).map(Number));
	if (ends.length === 0) return "entries";
	const [first, last] = [ends[0][0], ends.at(-1)[0]];
	const count = last - first + 1;
	const termOf = (i) => ends.find(([index]) => index === i)?.[1] ?? termAt(c.members[m.from], i);
	const indexes = Array.from({ length: count > 3 ? 0 : count }, (_, i) => first + i);
	const names = indexes.map((i) => labelOf(entries.at(i, termOf(i))));
	if (names.length > 0 && names.every(Boolean)) return `append ${names.join(", ")}`;
	return count === 1 ? "1 entry" : `${count} entries`;
}

const labelWidth = (words) => words.length * 6.6 + 14;

function newMessage(m) {
	if (isBeat(m)) {
		const name = m.what === "AppendEntries" ? "heartbeat" : "heartbeat response";
		return make(
			"g",
			{ class: "message beat", "aria-label": `${name}, n${m.from} to n${m.to}: lose it` },
			make("circle", { r: m.what === "AppendEntries" ? 4.5 : 3 }),
			make("circle", { class: "reach", r: 12 }),
		);
	}
	const [words, kind] = m.label;
	const width = labelWidth(words);
	return make(
		"g",
		{ class: `message ${kind}`, "aria-label": `“${words}”, n${m.from} to n${m.to}: lose it` },
		make("rect", { x: -width / 2, y: -10, width, height: 20, rx: 10 }),
		make("text", { y: 4 }, words),
	);
}

function drawMessage(e, m, places, now) {
	const [from, to] = [places.get(m.from), places.get(m.to)];
	const [dx, dy] = [to.x - from.x, to.y - from.y];
	const length = Math.hypot(dx, dy);
	const way = still.matches ? 0.4 : Math.min(1, Math.max(0, (now - m.at) / (m.until - m.at)));
	const half = m.label ? labelWidth(m.label[0]) / 2 : 4;
	// Its words are never under a member.
	const edge = radius + 8 + (half * Math.abs(dx) + 8 * Math.abs(dy)) / length;
	const along = (edge + way * (length - 2 * edge)) / length;
	const aside = 13 / length; // those that go the other way are on the other side
	const [x, y] = [from.x + dx * along - dy * aside, from.y + dy * along + dx * aside];
	set(e, { transform: `translate(${x.toFixed(1)} ${y.toFixed(1)})` });
}

// Members.

function newMember() {
	return make(
		"g",
		{},
		make("circle", { class: "chosen", r: radius + 13 }),
		make("circle", { class: "track", r: radius + 5 }),
		make("circle", { class: "wait", r: radius + 5, pathLength: 100, transform: "rotate(-90)" }),
		make("line", { class: "due", y1: radius + 1, y2: radius + 10 }),
		make("circle", { class: "body", r: radius }),
		make("text", { class: "inside name", y: -6 }),
		make("text", { class: "inside role", y: 11 }),
		make("text", { class: "inside term", y: 26 }),
		make("text", { class: "trouble" }),
	);
}

const roles = { leader: "leader", follower: "follower", candidate: "candidate", "pre-candidate": "pre-vote" };

// roleOf says in a word what a server does.
function roleOf(c, m) {
	if (m.unseen) return isCut(c, c.recorded, m.id) ? "silent" : c.members[c.recorded].leader === m.id ? "leader" : "";
	if (!m.up) return "down";
	if (!isMember(c, m.id)) return m.term > 0 ? "removed" : "new";
	if (leaderOf(c)?.learners.includes(m.id)) return "learner";
	return m.role === "follower" && !m.leader ? "no leader" : roles[m.role];
}

// waiting says which requests a member has not responded to.
function waiting(c, m) {
	const calls = Object.values(c.calls).filter((call) => call.node === m.id);
	if (calls.length > 3) return `${calls.length} requests pending`;
	const names = calls.map((call) => (call.write ? letters(call.value) || "session" : "read"));
	return names.length > 0 && `${names.join(", ")} pending`;
}

function drawMember(e, m, place, c, now, selected) {
	const role = roleOf(c, m);
	const troubles = [m.name, m.paused && "paused", m.stalled && "disk stalled", waiting(c, m)]
		.filter(Boolean)
		.join(", ");
	set(e, {
		class: `member ${m.up ? m.role : role === "leader" ? "leader" : m.unseen && !role ? "" : "down"}`,
		transform: `translate(${place.x} ${place.y})`,
		"aria-pressed": selected,
		"aria-label": `n${m.id} ${role}${m.up ? `, term ${m.term ?? 0}` : ""}${troubles && ", " + troubles}`,
	});
	const [, track, wait, due, , name, roleText, term, trouble] = e.children;
	const waits = m.up && m.role !== "leader";
	const part = waits ? Math.min(100, ((now - m.heard) / c.timeout) * 50) : 0;
	set(track, { visibility: waits ? "visible" : "hidden" }); // or a timer at zero would have no ring
	set(wait, { "stroke-dasharray": `${part.toFixed(1)} 100`, visibility: part > 0.5 ? "visible" : "hidden" });
	set(due, { visibility: waits && m.term > 0 ? "visible" : "hidden" });
	text(name, `n${m.id}`);
	text(roleText, role);
	text(term, m.up ? `term ${m.term ?? 0}` : "");
	set(trouble, { class: m.paused || m.stalled ? "trouble" : "client" });
	set(trouble, { y: place.isHigh ? -radius - 14 : radius + 22 }); // outside the ring, where no link crosses it
	text(trouble, troubles);
}
