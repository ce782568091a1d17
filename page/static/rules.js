// Sentences for what happens, each with its rule: the section of Ongaro's thesis, and the function of package raft.

export const rules = await (await fetch("/static/rules.json")).json();

// deeds are what people can do, by name. The simulator knows them; see acts.js.
export const deeds = {};

// explain returns sentences about a moment. The cluster is as it was before.
export function explain(moment, c) {
	const told = [];
	if (moment.deed) told.push(ofDeed(moment));
	let members = c.members; // as they are in the middle of the moment
	for (const line of moment.lines) {
		const sentence = isNews(line, moment, members) && ofLine(line, { ...c, members });
		if (sentence) told.push({ t: moment.t, ...sentence });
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
function isNews(line, moment, members) {
	const was = members[line.node];
	if (line.kind !== "event") return true;
	if (line.what === "follower" && !line.peer) return was.role !== "follower";
	if (line.what !== "configuration" || was.name) return true;
	const is = moment.lines.findLast((l) => l.kind === "status" && l.node === line.node)?.status;
	const names = (m) => JSON.stringify([m.voters ?? [], m.old ?? [], m.learners ?? []]);
	return is && names(is) !== names(was);
}

function ofDeed({ t, deed, wrong }) {
	const [name, object] = deed.split(".");
	const what = `${name} ${name === "lose" ? "message " : ""}${object.replace("/", " and ")}`;
	if (wrong) return { t, text: `This cannot be done (${what}): ${wrong}.`, kind: "wrong", main: true };
	return { t, text: `Your action: ${what}${deeds[name] ? ` – ${deeds[name]}` : ""}.`, kind: "yours" };
}

function ofLine(line, c) {
	const n = `n${line.node}`;
	switch (line.kind) {
		case "event":
			if (line.what === "pre-candidate" && c.recorded && c.cut.some((l) => l.to === c.members[line.node].leader))
				return ofRule(rules.others.unreachable, line, c);
			return ofRule(
				rules.events[line.what === "follower" && !line.peer ? "follower-alone" : line.what],
				line,
				c,
			);
		case "status": {
			const was = c.members[line.node].commit;
			if (line.status.role !== "leader" || line.status.commit <= was) return null;
			return ofRule(rules.others.committed, { ...line, index: line.status.commit }, c);
		}
		case "arrive": {
			const message = c.sent[line.id];
			const term = Number(/ t(\d+)/.exec(message?.text)?.[1]);
			// A leader whose term is over is refused, too: the follower's event says so.
			if (!message?.text.includes("no match") || term > c.members[line.node].term) return null;
			return ofRule(rules.others.mismatch, { node: message.from, peer: message.to }, c);
		}
		case "start":
			return line.incarnation > 1 ? { text: `${n} restarts from its disk.`, main: true } : null;
		case "death":
			return { text: `${n} ${line.text}.`, main: true };
		case "note":
			return { text: line.text, main: true };
		case "fault":
			return { text: `Fault on ${n}: ${line.what}.` };
		case "restore":
			return { text: `${n}'s state machine is restored from a snapshot at entry ${line.index}.` };
		case "mended":
			return { text: "All faults are healed. Now the cluster must recover.", main: true };
		case "failed":
			return { text: `${line.what} does not hold: ${line.text}`, kind: "wrong", main: true };
		case "done":
			return { text: "The run is over, and all properties held.", main: true };
		case "call":
			if (isSession(line.call)) return { text: `A client asks ${n} for a session, or to end it.` };
			return { text: `A client asks ${n} to ${line.call.write ? `write ${line.call.value}` : "read"}.` };
		case "answer":
			if (isSession(line.call)) return null;
			return { text: answer(n, line), main: line.call.client < 0 };
	}
	return null;
}

const isSession = (call) => call.write && !call.value;

function answer(n, { call, index }) {
	if (!call.write) {
		return call.outcome === "applied"
			? `${n} answers the read: ${call.value ?? "nothing was written"}.`
			: `${n} does not answer the read.`;
	}
	switch (call.outcome) {
		case "applied":
			return `${n} tells its client that ${call.value} is written: it is entry ${index}.`;
		case "refused":
			return `${n} tells its client that ${call.value} was not written, and will not be.`;
	}
	return `The client is told that the outcome of writing ${call.value} is unknown.`;
}

function ofRule(rule, line, c) {
	if (!rule) return null;
	const values = { n: `n${line.node}`, peer: `n${line.peer}`, term: line.term, index: line.index };
	if (line.what === "vote-refused") values.why = why(line, c);
	const text = rule.says.replace(/\{(\w+)\}/g, (_, name) => values[name]);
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
