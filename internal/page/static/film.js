// Film keeps the moments of a run that were seen, and shows the cluster at any of them.

import { apply, begin } from "/static/cluster.js";
import { Entries } from "/static/commands.js";
import { explain } from "/static/rules.js";

const every = 500; // moments between two copies of the cluster
export const endless = 1e9; // milliseconds that no run reaches
const longest = 100_000; // moments that are kept

export class Film {
	constructor(run) {
		this.run = run;
		this.moments = []; // each with told: sentences about it
		this.at = 0; // how many of them are shown
		this.captions = []; // the indexes of the moments in which the story says something
		this.entries = new Entries();
		this.reached = 0; // no moment before this time is still to come
		this.copies = [begin(run.header)];
		this.cluster = begin(run.header);
	}

	get atEnd() {
		return this.at === this.moments.length;
	}

	// end is the time up to which the run was played.
	get end() {
		return this.moments.at(-1)?.t ?? 0;
	}

	get isFull() {
		return this.moments.length >= longest;
	}

	get isComplete() {
		return this.run.over || this.isFull;
	}

	// caption is the number of the story's caption that is shown, from 0.
	get caption() {
		return this.captions.findLastIndex((i) => i < this.at);
	}

	// extend simulates up to a time, for so many steps at most, and shows nothing of it.
	extend(until, steps) {
		if (this.isComplete) return;
		const moments = this.run.more(until, steps);
		for (const moment of moments) this.keep(moment);
		// When all members are down, time passes without moments.
		this.reached = Math.max(this.reached, this.end, moments.length === 0 && until < endless ? until : 0);
	}

	keep(moment) {
		if (moment.say) this.captions.push(this.moments.length);
		this.entries.add(moment);
		this.moments.push(moment);
	}

	// next shows the next moment up to a time, and returns it. There may be none.
	next(until, steps = 3000) {
		if (this.atEnd) this.extend(until, steps);
		const moment = this.moments[this.at];
		if (!moment || moment.t > until) return null;
		this.show(moment);
		return moment;
	}

	show(moment) {
		moment.told ??= explain(moment, this.cluster, this.entries);
		apply(this.cluster, moment);
		if (++this.at % every === 0) this.copies[this.at / every] ??= structuredClone(this.cluster);
	}

	// seek shows the cluster after so many moments. With the first of them the members start.
	seek(at) {
		at = Math.min(this.moments.length, Math.max(1, at));
		const copy = Math.min(Math.floor(at / every), this.copies.length - 1);
		this.cluster = structuredClone(this.copies[copy]);
		for (this.at = copy * every; this.at < at;) this.show(this.moments[this.at]);
	}

	// countUntil returns how many moments there are up to a time.
	countUntil(t) {
		const later = this.moments.findIndex((m) => m.t > t);
		return later < 0 ? this.moments.length : later;
	}

	// act does something at the moment that is shown. What was seen of the time after it does not happen.
	act(deed) {
		if (!this.atEnd) {
			const past = this.moments.slice(0, this.at);
			Object.assign(this, { moments: [], captions: [], entries: new Entries() });
			for (const moment of past) this.keep(moment);
			this.copies.length = Math.floor(this.at / every) + 1;
			this.run.again(this.moments);
		}
		const moment = this.run.act(deed);
		this.keep(moment);
		this.reached = moment.t;
		this.show(moment);
		return moment;
	}

	// last returns the last sentences that were told, the newest first.
	last(count) {
		const told = [];
		for (let i = this.at - 1; i >= 0 && told.length < count; i--) told.push(...this.moments[i].told.toReversed());
		return told.slice(0, count);
	}
}
