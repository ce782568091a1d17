// The frame: everything that the page shows of a run at one position, as plain data. The modules that draw get
// nothing else, so equal frames look the same.

import { isBeat, isCut, isMember, leaderOf, shown, termAt } from "/static/cluster.js";
import { labelOf, letters, withLetters } from "/static/commands.js";

/** @typedef {import("/static/film.js").Film} Film */
/** @typedef {ReturnType<typeof frameOf>} Frame */

const eventsMax = 14;
const columnsMin = 10;
const columnsMax = 40; // older entries are not drawn

/**
 * @param {Film} film
 * @param {boolean} hasTask see Playback.hasTask
 */
export function frameOf(film, hasTask) {
	const { cluster: c, entries, now } = film;
	const members = shown(c);
	return {
		heading: headingOf(film),
		caption: captionOf(film),
		task: taskOf(film, hasTask),
		clock: `${(now / 1000).toFixed(2)} s`,
		members: members.map((m) => memberOf(c, m, now)),
		links: linksOf(c, members),
		messages: messagesOf(c, members, entries, now),
		majorities: majoritiesOf(c),
		logs: logsOf(c, members, entries),
		events: film.events(eventsMax),
		recorded: Boolean(c.recorded),
		failed: c.failed,
		whyNoActions: whyNoActions(film),
		leader: leaderOf(c)?.id,
		spare: Object.values(c.members)
			.filter((m) => !members.includes(m))
			.map((m) => m.id),
	};
}

// Texts.

/** @param {Film} film */
function headingOf({ run: { scenario, header }, moment }) {
	if (header.recorded) return "Recording of a real member";
	if (!scenario?.calm) return `Simulator run, seed ${header.seed}`;
	if (!scenario.story) return "What happens if you break it?";
	return moment.caption.ofStory ? scenario.story.asks : "This cluster is yours now. Select the story to restart it.";
}

/**
 * @param {Film} film
 * @returns {{text: string, wrong: boolean}}
 */
function captionOf(film) {
	const { failed } = film.cluster;
	if (failed) return { text: `${failed.what} does not hold: ${withLetters(failed.text)}`, wrong: true };
	if (film.isFull && film.isAtEnd) return { text: "The run is too long. Go back, or start another.", wrong: false };
	const { caption } = film.moment;
	return { text: caption?.text ?? openingOf(film.run), wrong: caption?.kind === "wrong" };
}

/**
 * taskOf returns the story's task, which is its last caption, while the user carries it out. That takes several steps,
 * and the first one replaces the caption.
 * @param {Film} film
 * @param {boolean} hasTask
 */
function taskOf(film, hasTask) {
	const beats = film.run.scenario?.story?.beats.filter((beat) => beat.say) ?? [];
	const start = hasTask ? beats.findIndex((beat) => beat.startsTask) : -1;
	const from = start >= 0 ? start : beats.length - 1;
	if (from < 0 || film.caption < from) return "";
	// An action ends the story before it tells the task, so the members' IDs come from the captions so far.
	const ids = {};
	film.captions.slice(0, film.caption + 1).forEach((at, i) => {
		const said = [...film.moments[at].say.matchAll(/\bn(\d+)/g)];
		[...beats[i].say.matchAll(/\bn(?:\{(\w+)\}|\d+)/g)].forEach(([, name], k) => (ids[name] = said[k][1]));
	});
	const task = beats.at(-1).say.replace(/\{(\w+)\}/g, (_, name) => ids[name]);
	return task === film.moment.caption?.text ? "" : task;
}

/** openingOf returns the caption until something happens. */
function openingOf({ scenario, header }) {
	if (header.recorded) return `What n${header.recorded} saw and did from ${header.began} on.`;
	if (!scenario) return "A recorded run, as it happened.";
	if (!scenario.calm) return "A simulator run, replayed from its seed.";
	return "This cluster is yours. It has no faults until you inject them.";
}

/** @param {Film} film */
function whyNoActions(film) {
	const { recorded, began } = film.run.header;
	if (recorded) return `A real cluster as n${recorded} saw it, from ${began} on. The others were not recorded.`;
	if (!film.run.scenario) return "This is a recording: it is read-only.";
	const isOver = film.cluster.failed || film.cluster.done || (film.isFull && film.isAtEnd);
	return isOver ? "The run is over. Go back to act." : "";
}

// Members.

function memberOf(c, m, now) {
	const role = roleOf(c, m);
	const hasVoted = role === "no leader" && m.vote > 0 && m.vote !== m.id && !c.recorded;
	const notes = [m.name, m.paused && "paused", m.stalled && "disk stalled", hasVoted && `voted for n${m.vote}`];
	return {
		id: m.id,
		up: m.up,
		role,
		style: m.up ? m.role : role === "leader" ? "leader" : m.unseen && !role ? "" : "down",
		term: m.term ?? 0,
		note: [...notes, waiting(c, m)].filter(Boolean).join(", "),
		// The part of two election timeouts that has passed, in percent.
		timer: m.up && m.role !== "leader" ? Math.min(100, ((now - m.heard) / c.timeout) * 50) : null,
		paused: Boolean(m.paused),
		stalled: Boolean(m.stalled),
		isMember: isMember(c, m.id),
		isIsolated: shown(c).every((o) => o === m || c.cut.some((l) => l.from === m.id && l.to === o.id)),
	};
}

const roles = { leader: "leader", follower: "follower", candidate: "candidate", "pre-candidate": "pre-vote" };

// roleOf says in a word what a server does.
function roleOf(c, m) {
	if (m.unseen) return isCut(c, c.recorded, m.id) ? "silent" : c.members[c.recorded].leader === m.id ? "leader" : "";
	if (!m.up) return "down";
	if (m.role === "leader") return "leader"; // also while it commits its own removal
	if (!isMember(c, m.id)) return m.term > 0 ? "removed" : "new";
	if (c.configuration.learners.includes(m.id)) return "learner";
	return m.role === "follower" && !m.leader ? "no leader" : roles[m.role];
}

// waiting says which requests a member has not responded to.
function waiting(c, m) {
	const calls = Object.values(c.calls).filter((call) => call.node === m.id);
	if (calls.length > 3) return `${calls.length} requests pending`;
	const names = calls.map((call) => (call.write ? letters(call.value) || "session" : "read"));
	return names.length > 0 && `${names.join(", ")} pending`;
}

/**
 * majoritiesOf returns the two sets of voters of a joint configuration, and otherwise nothing. stored has the voters
 * with that configuration's entry on disk, or is null if that is unknown.
 * @returns {{name: string, voters: number[], needed: number, stored: number[] | null}[]}
 */
function majoritiesOf(c) {
	const { old, voters, index, indexTerm } = c.configuration;
	if (old.length === 0) return [];
	const isKnown = !c.recorded && indexTerm !== undefined;
	const hasEntry = (m) => m.durable >= index && (index < m.first || termAt(m, index) === indexTerm);
	return Object.entries({ old, new: voters }).map(([name, ids]) => ({
		name,
		voters: ids,
		needed: Math.floor(ids.length / 2) + 1,
		stored: isKnown ? ids.filter((id) => hasEntry(c.members[id])) : null,
	}));
}

// Links and messages.

const linksOf = (c, members) =>
	members.flatMap((a, i) =>
		members
			.slice(i + 1)
			.filter((b) => !a.unseen || !b.unseen)
			.map((b) => ({ a: a.id, b: b.id, cut: isCut(c, a.id, b.id) })),
	);

function messagesOf(c, members, entries, now) {
	const isShown = (id) => members.some((m) => m.id === id);
	return Object.entries(c.messages)
		.filter(([, m]) => isShown(m.from) && isShown(m.to))
		.map(([key, m]) => {
			const beat = m.what === "AppendEntries" ? "heartbeat" : "heartbeat response";
			const [words, kind] = isBeat(m) ? [beat, "beat"] : label(m, c, entries);
			const progress = m.until > m.at ? Math.min(1, (now - m.at) / (m.until - m.at)) : 1;
			return { key, id: m.id, from: m.from, to: m.to, words, kind, progress };
		});
}

// label returns what a message says in a word or two, and what kind of word that is.
function label(m, c, entries) {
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
	const names = indexes.map((i) => labelOf(entries(i, termOf(i))));
	if (names.length > 0 && names.every(Boolean)) return `append ${names.join(", ")}`;
	return count === 1 ? "1 entry" : `${count} entries`;
}

// Logs.

function logsOf(c, members, entries) {
	const seen = members.filter((m) => !m.unseen);
	const last = Math.max(columnsMin, ...seen.map((m) => m.last));
	const first = Math.max(1, last - columnsMax + 1);
	const indexes = Array.from({ length: last - first + 1 }, (_, i) => first + i);
	const leader = leaderOf(c);
	const rows = seen.map((m) => ({
		id: m.id,
		role: m === leader ? "leader" : m.up ? "" : "down",
		cells: indexes.map((index) => cellOf(c, m, index, entries)),
	}));
	return { indexes, rows };
}

/** cellOf returns null where a log has no entry. */
function cellOf(c, m, index, entries) {
	if (index < m.first) return { index, state: "compacted" };
	const term = index <= m.last ? termAt(m, index) : undefined;
	if (term === undefined) return null;
	const state = index <= m.commit ? "committed" : index > m.durable ? "volatile" : "uncommitted";
	// A trace describes an entry only once it is sent or saved, but a leader uses a configuration at once.
	const isConfiguration = index === m.configurationIndex && !c.recorded;
	const entry = entries(index, term) ?? (isConfiguration ? { what: "configuration" } : undefined);
	return { index, state, term, label: labelOf(entry), isCommand: Boolean(entry?.value) };
}
