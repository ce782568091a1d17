// Playback moves through a film: it plays, steps, seeks and acts. It decides only which position is shown. What is
// shown there is up to frame.js. Neither uses the DOM, so the tests run both in node.

import { isBeat } from "/static/cluster.js";
import { Film } from "/static/film.js";
import { formatLink, malformed, parseLink } from "/static/link.js";
import { call, load, Recorded, Simulated } from "/static/run.js";
import { rounded, StoryScale, TimeScale } from "/static/timeline.js";

/** @typedef {import("/static/link.js").Link} Link */
/** @typedef {import("/static/link.js").Position} Position */

export const stories = await (await fetch("/static/stories.json")).json();

/** @type {Map<string, string>} the traces that the user has opened, by file name */
export const files = new Map();

/** The speed at which a run that has an end is played as fast as it can be simulated. */
const fastest = 100;

/** How many milliseconds step waits for an event in a calm cluster. There may never be one. */
const quietMax = 10_000;

export class Playback {
	/** @type {{left: number, whole: number} | null} time stands still while the user reads a caption */
	reading = null;

	/** @type {{position: Position} | {value: number} | null} where to go as soon as the run is simulated that far */
	#target = null;

	#source;

	/**
	 * open opens a link. Without a position it plays from the start, and with one it is paused there.
	 * @param {string} fragment
	 * @returns {Promise<Playback>}
	 */
	static async open(fragment) {
		const link = parseLink(fragment);
		if (Object.keys(link.source).length === 0) link.source = { story: stories[0].name };
		return new Playback(link, await openRun(link));
	}

	/**
	 * @param {Link} link
	 * @param {Simulated | Recorded} run
	 */
	constructor({ source, position }, run) {
		this.#source = source;
		this.film = new Film(run);
		this.playing = !position;
		this.#setScale();
		if (position) this.#target = { position };
		else this.#read();
	}

	/** The story that is told, unless the user has taken over. */
	get story() {
		const { scenario, actions } = this.film.run;
		return actions.length === 0 ? scenario?.story : undefined;
	}

	/** hasTask is true once the user has gone back from a task that asks for that. The link has it too. */
	get hasTask() {
		return "task" in this.#source;
	}

	/** isSeeking is true while the position that the user has asked for is not simulated yet. */
	get isSeeking() {
		return this.#target !== null;
	}

	/** The slider's value. */
	get value() {
		return this.#target?.value ?? this.scale.value();
	}

	/** The link for the address bar. While the run plays it has no position, which would be outdated at once. */
	get link() {
		return this.playing ? formatLink({ source: this.#source, actions: this.film.run.actions }) : this.permalink;
	}

	/** The link to the frame that is shown. */
	get permalink() {
		const position = this.#target?.position ?? this.film.position;
		return formatLink({ source: this.#source, actions: this.film.run.actions, position });
	}

	/**
	 * advance does the work of one animation frame.
	 * @param {number} ms the real time since the last call
	 * @param {number} speed 1 is normal
	 * @param {() => boolean} hasTime false ends the work for now, so that the page stays responsive
	 */
	advance(ms, speed, hasTime) {
		if (this.#target) {
			while (!this.#arrive() && hasTime()) this.film.extend();
		} else if (this.playing && this.reading) {
			this.reading.left -= ms * Math.sqrt(Math.max(1, speed));
			if (this.reading.left <= 0) this.reading = null;
		} else if (this.playing) {
			this.playTo(rounded(this.film.now + ms * this.#pace(speed)), hasTime);
		}
		while (this.#lacksEnd() && hasTime()) this.film.extend();
		this.scale.fit?.(this.playing);
	}

	/**
	 * playTo lets time pass, and stops early at a caption.
	 * @param {number} time
	 * @param {() => boolean} hasTime as in advance
	 */
	playTo(time, hasTime) {
		const { film } = this;
		for (;;) {
			const next = film.moments[film.count];
			if (next?.t <= time) {
				film.seek({ count: film.count + 1 });
				if (next.say) return this.#read();
			} else if (film.has({ time })) {
				if (time > film.now) film.seek({ time });
				this.playing = !film.isAtEnd;
				return;
			} else {
				film.extend();
			}
			if (!hasTime()) return;
		}
	}

	/** toggle plays or pauses. */
	toggle() {
		this.playing = !this.playing;
		if (this.playing) this.reading = null;
	}

	/**
	 * step pauses at the next moment that has an event or a caption.
	 * @returns {boolean} false if none will come unless the user acts
	 */
	step() {
		this.#pause();
		const { film } = this;
		const from = film.position;
		const isScripted = film.run.actions.length > film.actions.length || !film.cluster.calm;
		const limit = { time: isScripted ? Infinity : film.now + quietMax };
		while (!film.isAtEnd) {
			while (!film.has({ count: film.count + 1 }) && !film.has(limit)) film.extend();
			if (film.isAtEnd) break;
			if (!(film.moments[film.count]?.t <= limit.time)) {
				film.seek(from);
				return false;
			}
			film.seek({ count: film.count + 1 });
			if (isNotable(film.moment)) break;
		}
		return true;
	}

	/** back pauses at the previous moment that has an event or a caption. */
	back() {
		this.#pause();
		const { film } = this;
		let count = film.now > film.moment.t ? film.count : film.count - 1;
		while (count > 1 && !isNotable(film.moments[count - 1])) count--;
		film.seek({ count });
	}

	/**
	 * slide pauses at a value of the slider.
	 * @param {number} value
	 */
	slide(value) {
		this.#pause();
		this.#target = { value: Math.min(this.scale.max, Math.max(0, value)) };
		this.#arrive();
	}

	/**
	 * turn goes so many captions forward or back. A story that was playing continues from there.
	 * @param {number} by
	 */
	turn(by) {
		const { playing } = this;
		this.slide(Math.round(this.#target?.value ?? this.film.caption) + by);
		this.playing = playing;
		if (playing) this.#read();
	}

	/**
	 * act performs an action at the position that is shown.
	 * @param {string} deed
	 * @returns {{rejected: string, dropped: number}} why it had no effect, and how many later actions it has replaced
	 */
	act(deed) {
		const { film, story } = this;
		const later = film.run.actions.length - film.actions.length;
		const rejected = film.act(deed);
		if (rejected) return { rejected, dropped: 0 };
		this.reading = this.#target = null;
		if (story) this.#setScale();
		return { rejected, dropped: later };
	}

	#setScale() {
		const captions = this.story?.beats.filter((beat) => beat.say).length;
		this.scale = captions ? new StoryScale(this.film, captions) : new TimeScale(this.film);
	}

	#pause() {
		const beats = this.film.run.scenario?.story?.beats.filter((beat) => beat.say) ?? [];
		const isAtTask = this.film.caption === beats.length - 1;
		if (isAtTask && beats.some((beat) => beat.startsTask)) this.#source = { ...this.#source, task: "" };
		this.playing = false;
		this.reading = this.#target = null;
	}

	/** #arrive goes to the target if it is simulated, and reports whether it has. */
	#arrive() {
		const position = this.#target.position ?? this.scale.position(this.#target.value);
		if (!position || !this.film.has(position)) return false;
		this.#target = null;
		this.film.seek(position);
		if (this.playing) this.#read();
		return true;
	}

	/** #read stops time for as long as it takes to read the caption, if one starts here. */
	#read() {
		const { say } = this.film.moment;
		if (!say) return;
		const whole = 1500 + 45 * say.length;
		this.reading = { left: whole, whole };
	}

	/** #pace returns how many simulated milliseconds pass in a real one. Messages other than heartbeats slow it. */
	#pace(speed) {
		const { calm, messages } = this.film.cluster;
		if (!calm && speed === fastest) return 1000;
		return (Object.values(messages).every(isBeat) ? 0.3 : 0.1) * speed;
	}

	/** #lacksEnd reports whether the slider has yet to learn where the story or the run ends. */
	#lacksEnd() {
		if (this.film.isComplete) return false;
		return this.story ? this.film.captions.length < this.scale.captions : !this.film.cluster.calm;
	}
}

const isNotable = (moment) => moment.told.length > 0 || Boolean(moment.say);

/**
 * @param {Link} link
 * @returns {Promise<Simulated | Recorded>}
 */
async function openRun({ source, actions }) {
	if ("recording" in source) {
		const trace = await fetch("/recording.jsonl").catch(() => null);
		if (!trace?.ok) throw new Error("There is no recording here: balsa replay FILE --page shows one.");
		return new Recorded(await trace.text());
	}
	if ("file" in source) {
		if (files.has(source.file)) return new Recorded(files.get(source.file));
		throw new Error(`This link needs the file ${source.file}. Open it with “Open a trace” at the end of the page.`);
	}
	await load();
	return new Simulated(scenarioOf(source), actions);
}

/**
 * @param {Record<string, string>} source
 * @returns {import("/static/run.js").Scenario}
 */
function scenarioOf({ replay, story: name, members = "5", seed = "0" }) {
	if (replay !== undefined) return call("parse", replay);
	if (name !== undefined) {
		const story = stories.find((each) => each.name === name);
		if (!story) throw malformed(name, "the name of a story");
		return { seed: String(story.seed), calm: true, members: story.members, story };
	}
	if (!/^\d{1,3}$/.test(members)) throw malformed(members, "a number of members");
	if (!/^\d+$/.test(seed) || BigInt(seed) >= 2n ** 64n) throw malformed(seed, "a seed");
	return { seed: String(BigInt(seed)), calm: true, members: Number(members) };
}
