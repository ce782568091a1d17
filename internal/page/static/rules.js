// Sentences for what happens, each with its rule: the section of Ongaro's thesis, and the function of package raft.

import { isMember, termAt } from "/static/cluster.js";
import { named, withLetters } from "/static/commands.js";

export const rules = await (await fetch("/static/rules.json")).json();

// deeds are what people can do, by name. The simulator knows them; see acts.js.
export const deeds = {};

// explain returns sentences about a part of a moment. The cluster is as it was before.
export function explain(part, c, entries) {
	const told = [];
	if (part.deed) told.push(ofDeed(part));
	let members = c.members; // as they are in the middle of the part
	for (const line of part.lines) {
		const sentence = isNews(line, part, members) && ofLine(line, part, { ...c, members, entries });
		if (sentence) told.push(sentence);
		const is = {
			status: line.status,
			event: { voted: { vote: line.peer, term: line.term }, candidate: { vote: line.node, term: line.term } }[
				line.what
			],
		}[line.kind];
		if (is) members = { ...members, [line.node]: { ...members[line.node], ...is } };
	}
	return told;
}

// isNews leaves out what changes nothing: members that are the same as before, a follower that goes on to follow.
function isNews(line, part, members) {
	const was = members[line.node];
	if (line.kind !== "event") return true;
	if (line.what === "follower" && !line.peer) return was.role !== "follower";
	if (line.what !== "configuration" || was.name) return true;
	const is = statusAfter(part, line.node);
	const names = (m) => JSON.stringify([m.voters ?? [], m.old ?? [], m.learners ?? []]);
	return is && names(is) !== names(was);
}

const statusAfter = (part, id) => part.lines.findLast((l) => l.kind === "status" && l.node === id)?.status;

// ofDeed returns the sentence about an action, or about its rejection.
export function ofDeed({ deed, wrong, scripted }) {
	const [name, object = ""] = deed.split(".");
	const what = `${name} ${name === "lose" ? "message " : ""}${object.replace("/", " and ")}`;
	if (wrong) return { text: `This cannot be done (${what}): ${wrong}.`, kind: "wrong", main: true };
	const whose = scripted ? "Story action" : "Your action";
	return { text: `${whose}: ${what}${deeds[name] ? ` – ${deeds[name]}` : ""}.`, kind: "yours", main: true };
}

function ofLine(line, part, c) {
	const n = `n${line.node}`;
	switch (line.kind) {
		case "event":
			if (line.what === "pre-candidate" && c.recorded && c.cut.some((l) => l.to === c.members[line.node].leader))
				return ofRule(rules.others.unreachable, line, c);
			if (line.what === "truncated") {
				const m = c.members[line.node];
				const dropped = commandsIn(m, line.index, m.last, c.entries);
				return ofRule(rules.events.truncated, line, c, dropped && ` It drops ${dropped}.`);
			}
			return ofRule(
				rules.events[line.what === "follower" && !line.peer ? "follower-alone" : line.what],
				line,
				c,
			);
		case "status": {
			const was = c.members[line.node].commit;
			if (line.status.role !== "leader" || line.status.commit <= was) return null;
			const { commit, terms = [] } = line.status;
			const committed = commandsIn({ terms }, was + 1, commit, c.entries);
			const more = committed && ` That commits ${committed}.`;
			return ofRule(rules.others.committed, { ...line, index: commit }, c, more);
		}
		case "arrive": {
			const message = c.sent[line.id];
			const term = Number(/ t(\d+)/.exec(message?.text)?.[1]);
			// A leader whose term is over is refused, too: the follower's event says so.
			if (!message?.text.includes("no match") || term > c.members[line.node].term) return null;
			return ofRule(rules.others.mismatch, { node: message.from, peer: message.to }, c);
		}
		case "start":
			if (!(line.incarnation > 1)) return null;
			if (statusAfter(part, line.node)?.last === 0) return { text: `${n} starts with an empty log.`, main: true };
			return { text: `${n} restarts from its disk.`, main: true };
		case "death":
			return { text: `${n} ${howItEnded(line, part, c)}.`, main: true };
		case "note":
			return { text: line.text, main: true };
		case "fault":
			return { text: `Fault on ${n}: ${line.what}.` };
		case "restore":
			return { text: `${n}'s state machine is restored from a snapshot at index ${line.index}.` };
		case "mended":
			return { text: "All faults are healed. Now the cluster must recover.", main: true };
		case "failed":
			return { text: `${line.what} does not hold: ${withLetters(line.text)}`, kind: "wrong", main: true };
		case "done":
			return { text: "The run is over, and all properties held.", main: true };
		case "call":
			if (isSession(line.call)) return { text: `A client asks ${n} for a session, or to end it.` };
			return {
				text: `A client asks ${n} to ${line.call.write ? `write command ${named(line.call.value)}` : "read"}.`,
			};
		case "answer":
			if (isSession(line.call)) return null;
			return { text: answer(n, line), main: line.call.client < 0 };
	}
	return null;
}

// howItEnded says why a process has ended. The trace says "is killed" also of one that has exited by itself.
function howItEnded(line, part, c) {
	if (!c.calm || part.deed) return line.text;
	if (c.members[line.node].wiped) return "stops: its peers know it with another disk, and reject it";
	return isMember(c, line.node) ? "stops" : "stops: it is no longer a member";
}

const isSession = (call) => call.write && !call.value;

function answer(n, { call, index }) {
	if (!call.write) {
		return call.outcome === "applied"
			? `${n} responds to the read: ${call.value ? named(call.value) : "nothing was written"}.`
			: `${n} does not serve the read.`;
	}
	const command = `command ${named(call.value)}`;
	switch (call.outcome) {
		case "applied":
			return `${n} tells its client that ${command} is committed${index ? `, at index ${index}` : ""}.`;
		case "refused":
			return `${n} rejects the request to write ${command}. That request has no effect.`;
	}
	return `The client learns that the outcome of ${command} is unknown.`;
}

// commandsIn names the commands between two indexes of a member's log, or counts them if there are many.
function commandsIn(m, from, to, entries) {
	const names = [];
	if (to - from > 10_000) return ""; // a real member's commit index can advance by millions
	for (let i = from; i <= to; i++) {
		const value = entries(i, termAt(m, i))?.value;
		if (value) names.push(named(value));
	}
	if (names.length > 6) return `${names.length} commands`;
	if (names.length > 1) return `commands ${names.slice(0, -1).join(", ")} and ${names.at(-1)}`;
	return names.length === 1 ? `command ${names[0]}` : "";
}

function ofRule(rule, line, c, more = "") {
	if (!rule) return null;
	const values = { n: `n${line.node}`, peer: `n${line.peer}`, term: line.term, index: line.index };
	if (line.what === "vote-refused") values.why = why(line, c);
	const text = rule.says.replace(/\{(\w+)\}/g, (_, name) => values[name]) + more;
	return { text, main: rule.main, rule: `thesis §${rule.section}, ${rule.rule} in raft/${rule.file}` };
}

// why says why a member votes for nobody else, as far as can be seen from outside.
function why({ node, peer, term }, c) {
	const m = c.members[node];
	const candidate = c.members[peer];
	if (m.term === term && m.vote) return m.vote === node ? "it votes for itself" : `it has voted for n${m.vote}`;
	if (m.leader && m.leader !== peer) return `it is in contact with leader n${m.leader}`;
	if (m.term >= term) return `it is in term ${m.term} already`;
	if (candidate.unseen) return "its log is more up to date, or it heard from a leader recently";
	if (m.lastTerm > candidate.lastTerm || (m.lastTerm === candidate.lastTerm && m.last > candidate.last))
		return "its log is more up to date";
	return "it heard from a leader recently";
}
