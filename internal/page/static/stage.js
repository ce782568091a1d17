// The picture: members in a ring, links between them, messages on their way.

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

const layers = ["majority", "member", "link", "message"]; // as the tab key goes through them

export class Stage {
	// chosen is called with the member, link or message that somebody points at.
	constructor(svg, chosen) {
		this.svg = svg;
		this.layers = Object.fromEntries(layers.map((name) => [name, make("g")]));
		svg.replaceChildren(...Object.values(this.layers));
		this.parts = Object.fromEntries(layers.map((name) => [name, new Map()]));
		this.chosen = chosen;
	}

	// draw draws a frame of frame.js.
	draw({ majorities, members, links, messages }, selected) {
		const places = this.arrange(members);
		const moving = messages.filter((m) => !still.matches || m.kind !== "beat"); // or heartbeats would blink
		// A key has all that the element is created from: message IDs repeat in another run, and after a rewind.
		const messageKey = (m) => [m.key, m.from, m.to, m.words, m.kind].join();
		this.keep("majority", majorities.toReversed(), (m) => m.name, newMajority, drawMajority, places);
		this.keep("member", members, (m) => m.id, newMember, drawMember, places, selected);
		this.keep("link", links, (l) => `${l.a}/${l.b}`, newLink, drawLink, places);
		this.keep("message", moving, messageKey, newMessage, drawMessage, places);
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

	// keep has one element for each thing of a layer, in their order, and draws it.
	keep(layer, things, keyOf, create, draw, ...context) {
		const parts = this.parts[layer];
		const here = new Set(things.map(keyOf));
		for (const [key, part] of parts) {
			if (!here.has(key)) {
				part.e.remove();
				parts.delete(key);
			}
		}
		things.forEach((thing, i) => {
			let part = parts.get(keyOf(thing));
			if (!part) {
				part = { e: create(thing) };
				if (layer !== "majority") makeButton(part.e, () => this.chosen(layer, part.thing));
				parts.set(keyOf(thing), part);
			}
			const there = this.layers[layer].children[i] ?? null;
			if (there !== part.e) this.layers[layer].insertBefore(part.e, there);
			part.thing = thing;
			draw(part.e, thing, ...context);
		});
	}
}

function makeButton(e, choose) {
	set(e, { role: "button", tabindex: 0 });
	e.addEventListener("click", choose);
	e.addEventListener("keydown", (event) => {
		if (event.key !== "Enter" && event.key !== " ") return;
		event.preventDefault();
		event.stopPropagation();
		choose();
	});
}

// The two sets of voters of a joint configuration. Each is an area around its members.

const newMajority = ({ name }) => make("path", { class: `voters ${name}` });

function drawMajority(e, { name, voters }, places) {
	const r = radius + (name === "old" ? 12 : 19); // or the outlines would coincide around a voter of both sets
	const corners = [...places].filter(([id]) => voters.includes(id)).map(([, place]) => place);
	if (corners.length === 1) corners.push({ x: corners[0].x + 0.1, y: corners[0].y });
	// The corners are in clockwise order. Each side is moved outwards, and an arc joins it to the next.
	const sides = corners.map((from, i) => {
		const to = corners[(i + 1) % corners.length];
		const scale = r / Math.hypot(to.x - from.x, to.y - from.y);
		const [dx, dy] = [(to.y - from.y) * scale, (from.x - to.x) * scale];
		return [from, to].map(({ x, y }) => `${(x + dx).toFixed(1)} ${(y + dy).toFixed(1)}`);
	});
	const outline = sides.map(([from, to]) => `A ${r} ${r} 0 0 1 ${from} L ${to}`);
	set(e, { d: sides.length > 0 ? `M ${sides.at(-1)[1]} ${outline.join(" ")} Z` : "" });
}

// Links.

const newLink = () => make("g", { class: "link" }, make("line"), make("line", { class: "reach" }), make("text"));

function drawLink(e, { a, b, cut }, places) {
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

const labelWidth = (words) => words.length * 6.6 + 14;

function newMessage(m) {
	const { words, kind } = m;
	if (kind === "beat") {
		return make(
			"g",
			{ class: "message beat", "aria-label": `${words}, n${m.from} to n${m.to}: lose it` },
			make("circle", { r: words === "heartbeat" ? 4.5 : 3 }),
			make("circle", { class: "reach", r: 12 }),
		);
	}
	const width = labelWidth(words);
	return make(
		"g",
		{ class: `message ${kind}`, "aria-label": `“${words}”, n${m.from} to n${m.to}: lose it` },
		make("rect", { x: -width / 2, y: -10, width, height: 20, rx: 10 }),
		make("text", { y: 4 }, words),
	);
}

function drawMessage(e, m, places) {
	const [from, to] = [places.get(m.from), places.get(m.to)];
	const [dx, dy] = [to.x - from.x, to.y - from.y];
	const length = Math.hypot(dx, dy);
	const way = still.matches ? 0.4 : m.progress;
	const half = m.kind === "beat" ? 4 : labelWidth(m.words) / 2;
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

function drawMember(e, m, places, selected) {
	const place = places.get(m.id);
	set(e, {
		class: `member ${m.style}`,
		transform: `translate(${place.x} ${place.y})`,
		"aria-pressed": selected === m.id,
		"aria-label": `n${m.id} ${m.role}${m.up ? `, term ${m.term}` : ""}${m.note && ", " + m.note}`,
	});
	const [, track, wait, due, , name, role, term, note] = e.children;
	const waits = m.timer !== null;
	const part = m.timer ?? 0;
	set(track, { visibility: waits ? "visible" : "hidden" }); // or a timer at zero would have no ring
	set(wait, { "stroke-dasharray": `${part.toFixed(1)} 100`, visibility: part > 0.5 ? "visible" : "hidden" });
	set(due, { visibility: waits && m.term > 0 ? "visible" : "hidden" });
	text(name, `n${m.id}`);
	text(role, m.role);
	text(term, m.up ? `term ${m.term}` : "");
	set(note, { class: m.paused || m.stalled ? "trouble" : "client" });
	set(note, { y: place.isHigh ? -radius - 14 : radius + 22 }); // outside the ring, where no link crosses it
	text(note, m.note);
}
