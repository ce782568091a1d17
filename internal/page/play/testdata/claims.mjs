// What each caption of each story claims, as conditions on the frame in which the caption appears. A row has a pattern
// for the caption, and a function of the Picture and of the members' numbers that the pattern captures. The function
// returns conditions that must all hold.

/** Picture answers questions about a frame. */
export class Picture {
	/** @param {import("../../static/frame.js").Frame} frame */
	constructor(frame) {
		this.frame = frame;
		this.ids = frame.members.map((m) => m.id);
	}

	member = (id) => this.frame.members.find((m) => m.id === id);
	is = (id, role) => this.member(id)?.role === role;
	leads = (id) => this.is(id, "leader");
	withRole = (role) => this.ids.filter((id) => this.is(id, role));
	noted = (id, words) => this.member(id).note.includes(words);
	isIsolated = (id) => this.member(id).isIsolated;
	cuts = () => this.frame.links.filter((l) => l.cut).length;
	reaches = (a, b) => this.frame.links.some((l) => !l.cut && l.a === Math.min(a, b) && l.b === Math.max(a, b));
	sends = (id, words) => this.frame.messages.some((m) => m.from === id && m.words === words);
	lists = (words) => this.frame.events.some((event) => event.text.includes(words));
	log = (id) => this.frame.logs.rows.find((row) => row.id === id).cells.filter(Boolean);
	labels = (id) => this.log(id).map((cell) => cell.label);
	entry = (id, label) => this.log(id).find((cell) => cell.label === label);
	holders = (label) => this.ids.filter((id) => this.entry(id, label));
	stored = (label) => this.holders(label).filter((id) => this.entry(id, label).state !== "volatile");
	isCommitted = (label) => this.holders(label).some((id) => this.entry(id, label).state === "committed");
	starts = (count) => this.ids.length === count && this.frame.members.every((m) => m.up && m.timer === 0);

	/** majorities describes the joint configuration, such as "2 of 123, 3 of 1234". */
	majorities = () => this.frame.majorities.map((m) => `${m.needed} of ${m.voters.join("")}`).join(", ");
	reached = () => this.frame.majorities.filter((m) => m.stored.length >= m.needed).map((m) => m.name);
}

const leads = [/^n(\d) leads\.$/, (p, a) => [p.leads(a)]];
const sendsA = [/^A client sends command `A` to n(\d)\.$/, (p, a) => [p.noted(a, "A pending")]];
const task = [/^Your turn\./, () => []]; // stories.mjs carries it out

/** @type {Record<string, [RegExp, (p: Picture, ...ids: number[]) => unknown[]][]>} */
export const claims = {
	election: [
		[/^Three servers keep/, (p) => [p.starts(3)]],
		[/^n(\d)'s election timeout has expired/, (p, a) => [p.is(a, "pre-vote"), p.sends(a, "pre-vote")]],
		[/n(\d) starts term 1/, (p, a) => [p.is(a, "candidate"), p.member(a).term === 1, p.sends(a, "RequestVote")]],
		[/^n(\d) had not voted in term 1, so n(\d) gets/, (p, v, a) => [p.noted(v, `voted for n${a}`)]],
		[/quorum: n(\d) leads/, (p, a) => [p.leads(a)]],
		[/dots are heartbeats of n(\d)/, (p, a) => [p.sends(a, "heartbeat")]],
		[/^Now n(\d) crashes/, (p, a) => [p.is(a, "down")]],
		[/^n(\d) leads term 2/, (p, d) => [p.leads(d), p.member(d).term === 2]],
		task,
	],
	split: [
		[/^Four servers start.*two links are cut/, (p) => [p.starts(4), p.cuts() === 2]],
		[/^n(\d) starts an election/, (p, a) => [p.is(a, "candidate")]],
		[/so does n(\d)\. The link/, (p, b) => [p.is(b, "candidate"), !p.reaches(...p.withRole("candidate"))]],
		[/^n(\d) votes for n(\d), whose/, (p, c, x) => [p.noted(c, `voted for n${x}`)]],
		[
			/^n(\d) votes for n(\d)\. That makes two votes each/,
			(p, d, y) => [
				p.noted(d, `voted for n${y}`),
				p.withRole("candidate").every((c) => p.ids.filter((id) => p.noted(id, `for n${c}`)).length === 1),
			],
		],
		[/^No server may vote again/, (p) => [!p.frame.leader, p.frame.members.every((m) => m.term === 1)]],
		[/n(\d) is first: it starts the next term/, (p, e) => [p.is(e, "candidate"), p.member(e).term === 2]],
		[/^n(\d) leads\. Randomization/, (p, l) => [p.leads(l)]],
		task,
	],
	repair: [
		[/^The leader appends each command/, (p) => [p.starts(3)]],
		[/^n(\d) leads\. Each term/, (p, a) => [p.leads(a), p.entry(a, "no-op"), p.entry(a, "config")]],
		sendsA,
		[/^Two of three have `A`.*committed/, (p) => [p.stored("A").length >= 2, p.isCommitted("A")]],
		[/^n(\d) is partitioned\. Clients send/, (p, a) => [p.isIsolated(a), p.noted(a, "B, C pending")]],
		[
			/^n(\d) has appended `B` and `C`/,
			(p, a) => [`${p.holders("B")}${p.holders("C")}` === `${a}${a}`, !p.isCommitted("B"), p.noted(a, "B, C")],
		],
		[/have elected n(\d)/, (p, d) => [p.leads(d), p.entry(d, "A")]],
		[/sends `D` to n(\d)/, (p, d) => [p.noted(d, "D pending")]],
		[
			/^`D` is committed\. Now two logs/,
			(p) => [p.isCommitted("D"), p.entry(p.holders("C")[0], "C").index === p.entry(p.frame.leader, "D").index],
		],
		[/^n(\d) is reconnected/, (p, a) => [p.cuts() === 0, p.entry(a, "B")]],
		[/`B` and `C` are dropped/, (p) => [p.holders("B").length === 0, p.holders("C").length === 0]],
		[
			/n(\d) has forwarded `B` and `C` to n(\d)\. Now they are committed, exactly once/,
			(p, a, d) => [p.isCommitted("B"), p.isCommitted("C"), p.labels(d).join("").endsWith("no-opDBC")],
		],
		task,
	],
	figure8: [
		[/^This is the best-known figure/, (p) => [p.starts(5)]],
		leads,
		[/is partitioned, and a client sends command `A` to n(\d)/, (p, a) => [p.cuts() === 6, p.noted(a, "A pen")]],
		[
			/^`A` has reached only n(\d), and n(\d) crashes/,
			(p, b, a) => [p.holders("A").join() === [a, b].sort().join(), p.is(a, "down")],
		],
		[
			/^n(\d) leads term 2, and is partitioned/,
			(p, f) => [p.leads(f), p.isIsolated(f), p.log(f)[2].term === 2, p.labels(f)[2] === "no-op"],
		],
		[
			/^n(\d) crashes too\. n(\d) restarts, and can reach n(\d)/,
			(p, f, a, g) => [p.is(f, "down"), p.member(a).up, p.reaches(a, g)],
		],
		[/^n(\d) leads\. n(\d) lacks/, (p, l, g) => [p.leads(l), p.entry(l, "A"), !p.entry(g, "A")]],
		[
			/^Now three of five have `A` on disk.* n(\d) does not say so.* n(\d) has none/,
			(p, l, g) => [p.stored("A").length === 3, !p.isCommitted("A"), p.leads(l), p.log(g).at(-1).term === 1],
		],
		[
			/n(\d) crashes\. n(\d) is partitioned, and n(\d) is back/,
			(p, l, m, f) => [p.is(l, "down"), !p.reaches(m, l), p.member(f).up, !p.isIsolated(f)],
		],
		[/^n(\d) is elected.* that of n(\d) is of term 1/, (p, f, g) => [p.leads(f), p.log(g).at(-1).term === 1]],
		[/now n(\d) has overwritten it/, (p, g) => [!p.entry(g, "A"), p.log(g)[2].term === 2]],
		task,
	],
	partition: [
		[/^Five servers/, (p) => [p.starts(5)]],
		leads,
		[/partitioned: n(\d) and n(\d) on one side/, (p, a, b) => [p.cuts() === 6, p.reaches(a, b)]],
		sendsA,
		[/^Only two of five have got `A`/, (p) => [p.holders("A").length === 2, p.noted(p.frame.leader, "A pending")]],
		[/^n(\d) no longer hears.*steps down/, (p, a) => [p.is(a, "no leader")]],
		[/have elected n(\d)/, (p, l) => [p.leads(l)]],
		[/sends command `B` to n(\d)/, (p, l) => [p.noted(l, "B pending")]],
		[/^`B` is committed/, (p) => [p.isCommitted("B")]],
		[
			/heals\. n(\d) and n(\d) do not know of the later term/,
			(p, a, b) => [p.cuts() === 0, p.member(a).term === 1, p.member(b).term === 1],
		],
		[
			/^n(\d) and n(\d) now follow.*have replaced it/,
			(p, a, b) => [p.is(a, "follower"), p.is(b, "follower"), p.holders("A").length === 0],
		],
		[/n(\d) has forwarded `A`/, (p, a) => [p.isCommitted("A"), !p.noted(a, "pending")]],
		task,
	],
	members: [
		[/^Three servers tolerate/, (p) => [p.starts(3)]],
		leads,
		[/^n4 is added\. It starts as a learner/, (p) => [p.is(4, "learner")]],
		[
			/^n4 has caught up, so n(\d) appends a joint configuration/,
			(p, a) => [p.majorities() === "2 of 123, 3 of 1234", p.log(4).length === p.log(a).length - 1],
		],
		[/^Two links fail.*only n(\d)/, (p, b) => [p.cuts() === 2, p.reaches(p.frame.leader, b)]],
		[
			/^n(\d) and n(\d) have it on disk.*not committed/,
			(p, a, b) => [
				p.reached().join() === "old",
				p.frame.majorities[0].stored.join() === [a, b].sort().join(),
				p.log(a).at(-1).state === "uncommitted",
			],
		],
		[/^The link to n4 is restored/, (p) => [p.reaches(p.frame.leader, 4)]],
		[/Now both majorities have it/, (p) => [p.reached().join() === "old,new"]],
		[
			/^n(\d) has committed the joint entry/,
			(p, a) => [p.majorities() === "", p.log(a).at(-2).state === "committed", p.labels(a).at(-1) === "config"],
		],
		[/asks n(\d) to remove itself/, (p, a) => [p.leads(a), p.lists(`remove n${a}`)]],
		[
			/^Two majorities again\. n(\d) leads/,
			(p, a) => [p.leads(a), p.majorities() === `3 of 1234, 2 of ${"1234".replace(a, "")}`],
		],
		[/^n(\d) has appended the final/, (p, a) => [p.leads(a), !p.member(a).isMember, !p.majorities()]],
		[/^n(\d) is removed.* n(\d) leads/, (p, a, d) => [!p.member(a)?.isMember, p.leads(d)]],
		task,
	],
	read: [
		[/^A leader has every committed entry/, (p) => [p.starts(3)]],
		leads,
		sendsA,
		[/^`A` is committed\. Now n(\d)'s/, (p, a) => [p.isCommitted("A"), p.noted(a, "paused"), p.isIsolated(a)]],
		[/n(\d) leads now/, (p, d) => [p.leads(d)]],
		[/sends `B` to n(\d)/, (p, d) => [p.noted(d, "B pending")]],
		[
			/^`B` is committed\. n(\d) has resumed/,
			(p, a) => [p.isCommitted("B"), p.leads(a), !p.noted(a, "paused"), p.lists("responds to the read: `A`")],
		],
		[/n(\d) must first confirm/, (p, a) => [p.noted(a, "read pending"), p.isIsolated(a)]],
		[/^The network is back/, (p) => [p.cuts() === 0]],
		[
			/^n(\d) has learned that n(\d) leads/,
			(p, a, d) => [p.is(a, "follower"), p.leads(d), p.lists("responds to the read: `B`")],
		],
		task,
	],
	wipe: [
		[/^A server that restarts/, (p) => [p.starts(3)]],
		leads,
		sendsA,
		[/^n(\d) gets a new, empty disk/, (p, b) => [p.member(b).up, p.log(b).length === 0, !p.lists("from its disk")]],
		[/^n(\d) has asked for votes.*So it stops/, (p, b) => [p.is(b, "down"), p.lists(`n${b} stops`)]],
		[/to remove n(\d)/, (p, b) => [p.lists(`remove n${b}`)]],
		[/^n(\d) is removed/, (p, b) => [!p.member(b)]],
		[/n(\d) is added again, as a learner/, (p, b) => [p.is(b, "learner"), p.log(b).length === 0]],
		[/^n(\d) has caught up, and is a voter/, (p, b) => [p.is(b, "follower"), p.entry(b, "A"), !p.majorities()]],
		task,
	],
	stall: [
		[/^Raft replaces a leader/, (p) => [p.starts(3)]],
		leads,
		[/^n(\d)'s disk stalls.* to n(\d)/, (p, a, b) => [p.noted(a, "disk stalled"), p.noted(b, "A pending")]],
		[/so `A` is committed/, (p) => [p.isCommitted("A")]],
		[/^n(\d)'s write is.*transfers leadership/, (p, a) => [p.sends(a, "TimeoutNow")]],
		[/^n(\d) leads\. In Balsa's server/, (p, d) => [p.leads(d)]],
		[
			/recovered, and n(\d) has caught up/,
			(p, a) => [!p.member(a).stalled, p.log(a).length === p.log(p.frame.leader).length],
		],
		[/stalls for all three.* to n(\d)/, (p, d) => [p.frame.members.every((m) => m.stalled), p.noted(d, "B pen")]],
		[/^This time the leader stays/, (p) => [p.member(p.frame.leader).term === 2]],
		task,
	],
};
