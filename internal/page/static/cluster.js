// What a cluster is like after some moments: plain data, made of the lines of a trace and of nothing else.

export function begin(header, calm) {
	const ticks = Number(/election (\d+) ticks/.exec(header.knobs)?.[1] ?? 10);
	const members = {};
	for (const id of header.servers)
		members[id] = { id, up: false, terms: [], first: 1, last: 0, commit: 0 };
	if (header.recorded)
		for (const m of Object.values(members))
			Object.assign(m, { name: header.names[m.id - 1], unseen: m.id !== header.recorded });
	return {
		t: 0,
		recorded: header.recorded, // of a real cluster: the one member of which anything is known
		timeout: header.timeout ? header.timeout / 1e6 : ticks * 100,
		members,
		calm, // no fault happens unless somebody injects it
		// The configuration of the latest leader. It outlasts that leader, or removed members would reappear.
		configuration: { term: 0, voters: header.members, old: [], learners: [] },
		cut: [],
		messages: {},
		sent: {},
		calls: {},
		failed: null,
		done: false,
	};
}

// apply takes in a part of a moment.
export function apply(c, part) {
	c.t = part.t;
	if (part.deed && !part.wrong) applyDeed(c, part.deed);
	for (const line of part.lines) applyLine(c, line);
}

// applyDeed takes in what no line says.
function applyDeed(c, deed) {
	const [name, object] = deed.split(".");
	const m = c.members[Number(object.replace("n", ""))];
	switch (name) {
		case "pause":
			m.paused = true;
			break;
		case "resume":
			m.paused = false;
			break;
		case "stall":
			m.stalled = true;
			break;
		case "unstall":
			m.stalled = false;
			break;
		case "wipe":
			m.wiped = true;
			break;
		case "add":
			m.wiped = false;
			break;
		case "lose":
			for (const key of Object.keys(c.messages))
				if (c.messages[key].id === Number(object)) delete c.messages[key];
			delete c.sent[Number(object)];
	}
}

function applyLine(c, line) {
	const m = c.members[line.node];
	switch (line.kind) {
		case "start":
			Object.assign(m, {
				up: true,
				configurationIndex: undefined,
				heard: c.t,
				paused: false,
				stalled: false,
				role: "follower",
				leader: 0,
			});
			break;
		case "death":
			Object.assign(m, { up: false, role: "", leader: 0, paused: false, stalled: false });
			for (const id of Object.keys(c.calls)) if (c.calls[id].node === line.node) delete c.calls[id];
			break;
		case "event":
			if (["follower", "voted", "pre-candidate", "candidate"].includes(line.what)) m.heard = c.t;
			if (line.what === "configuration") m.configurationIndex = line.index;
			break;
		case "status": {
			const { vote = 0, leader = 0, terms = [], old = [], learners = [], voters = [], ...rest } = line.status;
			Object.assign(m, rest, { vote, leader, terms, old, learners, voters });
			if (m.id === c.recorded || (m.role === "leader" && m.term >= c.configuration.term)) {
				const index = m.configurationIndex;
				c.configuration = { term: m.term, voters, old, learners, index, indexTerm: termAt(m, index) };
			}
			break;
		}
		case "send":
			c.sent[line.id] = { id: line.id, from: line.node, to: line.to, what: line.what, text: line.text };
			break;
		case "way":
			if (c.sent[line.id])
				c.messages[`${line.id}/${line.until}`] = { ...c.sent[line.id], at: c.t, until: line.until / 1e6 };
			break;
		case "arrive":
			if (isLeaders(c.sent[line.id])) m.heard = c.t;
			ends(c, line.id);
			break;
		case "lost":
			ends(c, line.id);
			break;
		case "links":
			c.cut = line.links ?? [];
			break;
		case "call":
			c.calls[line.id] = { node: line.node, ...line.call };
			break;
		case "answer":
			delete c.calls[line.id];
			break;
		case "mended":
			for (const member of Object.values(c.members)) Object.assign(member, { paused: false, stalled: false });
			break;
		case "done":
			c.done = true;
			break;
		case "failed":
			c.failed = line;
			break;
	}
}

const isLeaders = (message) => message?.what === "AppendEntries" || message?.what === "InstallSnapshot";

// ends takes a message, or the first of its copies, off its way.
function ends(c, id) {
	const keys = Object.keys(c.messages).filter((key) => c.messages[key].id === id);
	keys.sort((a, b) => c.messages[a].until - c.messages[b].until);
	delete c.messages[keys[0]];
	if (keys.length < 2) delete c.sent[id];
}

// isMember reports whether a server is a member, as the latest leader knows it.
export function isMember(c, id) {
	const { voters, old, learners } = c.configuration;
	return [...voters, ...old, ...learners].includes(id);
}

// shown returns the servers that are members, or run.
export const shown = (c) => Object.values(c.members).filter((m) => m.up || m.unseen || isMember(c, m.id));

// leaderOf returns the member that leads the latest term.
export function leaderOf(c) {
	return Object.values(c.members)
		.filter((m) => m.up && m.role === "leader")
		.sort((a, b) => b.term - a.term)[0];
}

export const isCut = (c, a, b) => c.cut.some((l) => (l.from === a && l.to === b) || (l.from === b && l.to === a));

// termAt returns the term of an entry in a member's log.
export const termAt = (m, index) => m.terms.findLast((run) => run.from <= index)?.term;

// isBeat reports whether a message says nothing but that its sender leads, or that this was heard.
export function isBeat(message) {
	return (
		(message.what === "AppendEntries" && !message.text.includes("[")) ||
		(message.what === "AppendEntriesReply" && !message.text.includes("no match"))
	);
}
