// What the members' answers say of the cluster. Nothing here touches the page.

// window is how many milliseconds are looked back: a shorter time makes figures jump, and a longer one hides what is
// new.
const window = 10000;

export class Cluster {
	answers = []; // of the last seconds, oldest first

	add(answer, at) {
		const members = answer.members ?? [];
		members.sort((a, b) => (a.name ?? a.id).localeCompare(b.name ?? b.id, undefined, { numeric: true }));
		for (const m of members) {
			m.name ||= BigInt(m.id).toString(16);
			m.silent &&= m.silent.replace(/^connect: /, "");
			for (const field of [
				"last",
				"durable",
				"commit",
				"applied",
				"term",
				"log_bytes",
				"store_bytes",
				"quota_bytes",
				"disk_free_bytes",
				"disk_bytes",
				"keys",
				"revision",
				"compacted",
			])
				m[field] = Number(m[field] ?? 0);
		}
		this.answers.push({ at, members, asked: answer.asked });
		while (this.answers[0].at < at - window) this.answers.shift();
	}

	get now() {
		return this.answers.at(-1);
	}
	get members() {
		return this.now.members;
	}
	get voters() {
		return this.members.filter((m) => !m.learner);
	}
	get majority() {
		return Math.floor(this.voters.length / 2) + 1;
	}
	get asked() {
		return this.now && this.member(this.now.asked);
	}
	member(id) {
		return this.members.find((m) => m.id === id);
	}

	// leader is the one of the highest term that thinks so itself: others may not have heard yet.
	get leader() {
		const telling = this.members.filter((m) => !m.silent);
		const leaders = telling.filter((m) => m.leader === m.id).sort((a, b) => b.term - a.term);
		return leaders[0];
	}

	get term() {
		return Math.max(...this.members.map((m) => m.term));
	}

	// took returns how many milliseconds a step takes a member now, or has taken since its start if it does nothing
	// now.
	took(member, step, peer = "0") {
		const find = (m) =>
			m.took?.find((t) => t.step === step && (t.peer ?? "0") === peer) ?? { count: 0, seconds: 0 };
		const all = find(member);
		const mean = (count, seconds) => (1000 * seconds) / count;
		for (const { members } of this.answers) {
			const then = members.find((m) => m.id === member.id && !m.silent);
			const before = then && find(then);
			const count = before ? all.count - before.count : -1; // fewer than before: it was started again
			if (count > 0) return { ms: mean(count, all.seconds - before.seconds), count, now: true };
			if (count === 0) break;
		}
		return Number(all.count) ? { ms: mean(all.count, all.seconds), count: Number(all.count), now: false } : null;
	}

	// behind is how many entries a member lacks of those that were committed when it was last looked at. What is on
	// its way to it does not count.
	behind(member) {
		const before = this.answers.at(-2);
		const committed = Math.max(0, ...(before?.members.map((m) => m.commit) ?? []));
		return Math.max(0, committed - member.durable);
	}

	// rate is how many entries are committed in a second. It is null until there are two responses.
	get rate() {
		const first = this.answers[0];
		const commit = (a) => Math.max(...a.members.map((m) => m.commit));
		return this.now.at > first.at
			? (Math.max(0, commit(this.now) - commit(first)) * 1000) / (this.now.at - first.at)
			: null;
	}

	// steps are what a write waits for, in order, with their times; null if there are no writes.
	get steps() {
		const leader = this.leader;
		const agreed = leader && this.took(leader, "majority");
		if (!agreed?.now) return null;
		const ms = (step, peer) => {
			const took = this.took(leader, step, peer);
			return took?.now ? took.ms : 0;
		};
		// A write waits for the slowest member of the quickest majority.
		const ways = this.voters
			.map((m) => {
				if (m === leader) return { m, network: 0, disk: ms("disk") };
				const answered = !m.silent && this.took(leader, "acknowledge", m.id);
				if (!answered || !answered.now) return { m, network: Infinity, disk: 0 };
				const network = Math.min(ms("ping", m.id), answered.ms);
				return { m, network, disk: answered.ms - network };
			})
			.sort((a, b) => a.network + a.disk - b.network - b.disk);
		const last = ways[this.majority - 1];
		const whole = last.network + last.disk;
		const part = (x) => (Number.isFinite(whole) && whole > 0 ? (agreed.ms * x) / whole : 0);
		return [
			{ kind: "line", words: "queue", long: "the queue for the log", ms: ms("gather") },
			{ kind: "network", words: "network", long: `the network to ${last.m.name}`, ms: part(last.network) },
			{
				kind: "disk",
				words: `disk of ${last.m.name}`,
				long: `the disk of ${last.m.name}`,
				ms: agreed.ms - part(last.network),
			},
			{ kind: "apply", words: "store", long: "the store, which applies it", ms: ms("apply") },
		];
	}
}

const digits = new Intl.NumberFormat("en", { maximumSignificantDigits: 2, useGrouping: false });
const whole = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });

export const number = (n) => whole.format(n);

export function time(ms) {
	if (ms < 0.1) return "<0.1 ms";
	return ms < 1000 ? `${digits.format(ms)} ms` : `${digits.format(ms / 1000)} s`;
}

// size uses the decimal units of balsa status.
export function size(bytes) {
	const units = ["B", "kB", "MB", "GB", "TB", "PB"];
	let i = 0;
	for (; bytes >= 999.5 && i < units.length - 1; i++) bytes /= 1000;
	return `${bytes.toFixed(i && bytes < 9.95 ? 1 : 0)} ${units[i]}`;
}
