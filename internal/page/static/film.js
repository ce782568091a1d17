// Film keeps the moments of a run, and the cluster at one position among them. What it has at a position depends only
// on the moments before that position: not on how far the run was simulated, nor on what was shown earlier.

import { apply, begin } from "/static/cluster.js";
import { Entries } from "/static/commands.js";
import { explain, ofDeed } from "/static/rules.js";

/** @typedef {import("/static/link.js").Position} Position */
/** @typedef {import("/static/run.js").Moment} Moment */

const snapshotEvery = 500; // moments
const momentsMax = 100_000;

export class Film {
	/** @type {(Moment & {told?: object[], caption?: object})[]} told and caption are set when it is first shown */
	moments = [];

	/** @type {number[]} the indexes of the moments at which the story has a new caption */
	captions = [];

	/** How many moments are shown: at least the first, in which the members start. */
	count = 0;

	/** The time on the clock. It is that of the last moment shown, or else no hidden moment is earlier or as early. */
	now = 0;

	#entries = new Entries();

	/** Copies of the cluster, so that a seek need not start at the first moment. */
	#snapshots;

	/** @param {import("/static/run.js").Simulated | import("/static/run.js").Recorded} run */
	constructor(run) {
		this.run = run;
		this.#snapshots = [begin(run.header, Boolean(run.scenario?.calm))];
		while (!this.has({ count: 1 })) this.extend();
		this.seek({ count: 1 });
	}

	/** The last moment that is shown. */
	get moment() {
		return this.moments[this.count - 1];
	}

	/** @returns {Position} */
	get position() {
		return this.now === this.moment.t ? { count: this.count } : { time: this.now };
	}

	/** The log entries that are known at the position. */
	get entries() {
		return this.#entries.after(this.count);
	}

	/** The user's actions up to the position. */
	get actions() {
		return this.moments.slice(0, this.count).flatMap((moment) => moment.action ?? []);
	}

	/** The time of the last moment that is known. */
	get end() {
		return this.moments.at(-1).t;
	}

	get isFull() {
		return this.moments.length >= momentsMax;
	}

	/** isComplete is true if no more moments will come. */
	get isComplete() {
		return this.run.over || this.isFull;
	}

	get isAtEnd() {
		return this.isComplete && this.count === this.moments.length;
	}

	/** The number of the story's last caption up to the position, from 0. */
	get caption() {
		return this.captions.findLastIndex((i) => i < this.count);
	}

	/** extend simulates a little further, and shows nothing of it. */
	extend() {
		if (this.isComplete) return;
		for (const moment of this.run.more().slice(0, momentsMax - this.moments.length)) this.#keep(moment);
	}

	/**
	 * has reports whether all moments up to a position are known.
	 * @param {Position} position
	 * @returns {boolean}
	 */
	has(position) {
		if (this.isComplete) return true;
		return "count" in position ? position.count <= this.moments.length : position.time < this.run.reached;
	}

	/**
	 * seek shows a position, or the nearest one within the run.
	 * @param {Position} position
	 */
	seek(position) {
		if (!this.has(position)) throw new Error("The run was not simulated that far. Reload the page.");
		const wanted = "count" in position ? position.count : this.#countUntil(position.time);
		const count = Math.min(this.moments.length, Math.max(1, wanted));
		const snapshot = Math.min(Math.floor(count / snapshotEvery), this.#snapshots.length - 1);
		if (!this.cluster || count < this.count || snapshot * snapshotEvery > this.count) {
			this.cluster = structuredClone(this.#snapshots[snapshot]);
			this.count = snapshot * snapshotEvery;
		}
		while (this.count < count) this.#showNext();
		this.now = "time" in position && !this.isAtEnd ? Math.max(position.time, this.moment.t) : this.moment.t;
	}

	/**
	 * act performs an action at the position. What followed that position does not happen, including later actions.
	 * A rejected action changes nothing.
	 * @param {string} deed
	 * @returns {string} why it was rejected, or nothing
	 */
	act(deed) {
		const { run, moment } = this.run.branch(this.actions, this.moment, this.now, deed);
		if (moment.parts[0].wrong) return ofDeed(moment.parts[0]).text;
		const kept = [...this.moments.slice(0, this.count), moment];
		this.run = run;
		this.moments = [];
		this.captions = [];
		this.#entries = new Entries();
		this.#snapshots.length = Math.floor(this.count / snapshotEvery) + 1;
		for (const each of kept) this.#keep(each);
		this.seek({ count: kept.length });
		return "";
	}

	/**
	 * events returns the last sentences up to the position, the newest first.
	 * @param {number} limit
	 * @returns {object[]}
	 */
	events(limit) {
		const told = [];
		for (let i = this.count - 1; i >= 0 && told.length < limit; i--) {
			told.push(...this.moments[i].told.toReversed());
		}
		return told.slice(0, limit);
	}

	/** @param {Moment} moment */
	#keep(moment) {
		if (moment.say) this.captions.push(this.moments.length);
		this.#entries.add(moment, this.moments.length);
		this.moments.push(moment);
	}

	#showNext() {
		const previous = this.moment?.caption;
		const moment = this.moments[this.count++];
		const told = [];
		for (const part of moment.parts) {
			if (!moment.told) told.push(...explain(part, this.cluster, this.entries));
			apply(this.cluster, part);
		}
		moment.told ??= told;
		moment.caption ??= captionOf(moment, previous);
		if (this.count % snapshotEvery > 0) return;
		this.#snapshots[this.count / snapshotEvery] ??= structuredClone(this.cluster);
	}

	/** @param {number} time */
	#countUntil(time) {
		return this.moments.findLastIndex((moment) => moment.t <= time) + 1;
	}
}

/** captionOf returns the story's caption until the user acts, and otherwise the last important event. */
function captionOf(moment, previous) {
	if (moment.say) return { text: moment.say, ofStory: true };
	if (previous?.ofStory && !moment.action) return previous;
	return moment.told.findLast((sentence) => sentence.main) ?? previous;
}
