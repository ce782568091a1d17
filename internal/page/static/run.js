// The runs that the page can play: Simulated is the simulator in this page, and Recorded is a trace. Both return their
// moments in batches. All times are in simulated milliseconds.

import { deeds } from "/static/rules.js";

/** @typedef {import("/static/link.js").Action} Action */

/**
 * What one step of the simulator, or one action, has caused. The lines are those of a trace
 * (docs/internals/formats.md). wrong is the reason why the action was rejected.
 * @typedef {{t: number, lines: object[], deed?: string, wrong?: string, scripted?: boolean}} Part
 */

/**
 * The smallest change that the page shows. A story's actions and caption belong to the moment of the step that
 * triggers them, so the picture and the caption change together. An action of the user is a moment of its own.
 * @typedef {{step: number, t: number, parts: Part[], say?: string, action?: Action}} Moment
 */

/**
 * What the simulator needs to start a run: play.Run, without the actions. The seed is a string, because a number would
 * round a seed above 2^53 to another one.
 * @typedef {{seed: string, calm?: boolean, members?: number, flags?: string, story?: object}} Scenario
 */

let loaded;

/**
 * load downloads and starts the simulator, once.
 * @returns {Promise<void>}
 */
export function load() {
	loaded ??= (async () => {
		const packed = await fetch("/static/play.wasm.gz");
		if (!packed.ok) throw new Error(`The simulator failed to load (status ${packed.status}). Reload the page.`);
		const bytes = new Response(packed.body.pipeThrough(new DecompressionStream("gzip"))).arrayBuffer();
		await import("/static/wasm_exec.js");
		const go = new globalThis.Go();
		const { instance } = await WebAssembly.instantiate(await bytes, go.importObject);
		go.run(instance);
		for (const { Name, Meaning } of call("deeds")) deeds[Name] = Meaning;
	})();
	return loaded;
}

/** @param {string} json */
const decode = (json) => JSON.parse(json.replace(/"seed":(\d+)/, '"seed":"$1"'));

/** @param {Scenario} scenario */
const encode = (scenario) => JSON.stringify(scenario).replace(/"seed":"(\d+)"/, '"seed":$1');

/**
 * call calls a function of internal/page/play/wasm.
 * @param {string} name
 * @param {...(string | number)} args
 */
export function call(name, ...args) {
	const result = decode(globalThis.balsa[name](...args));
	if (result?.error) throw new Error(result.error);
	return result;
}

// The simulator stops at a time or after a number of steps, and does not report which. Many steps cause no moment, so
// the result does not tell either. Each call therefore sets only one of the two limits.
const unlimited = 1e9;
const batchSteps = 100;
const batchMs = 50;

/** The simulator takes a step at least this often. */
const tickMs = 100;

/** @type {Simulated | null} the run whose state the simulator has: it holds only one */
let owner = null;

export class Simulated {
	/** over is true once the last moment was returned. */
	over = false;

	/** reached is a time before which no more moments will come. */
	reached = 0;

	/** How many of the actions were performed. */
	#performed = 0;

	/** The step of the last moment that was returned. */
	#lastStep = 0;

	/** @type {number | null} the simulator's step, which is unknown after a batch that ended at a time */
	#step = 0;

	/**
	 * @param {Scenario} scenario
	 * @param {Action[]} actions in the order of their steps. The first one ends the scenario's story.
	 * @param {object} [header] the first line of the trace, if it is known
	 */
	constructor(scenario, actions, header) {
		this.scenario = scenario;
		this.actions = actions;
		this.header = header ?? this.#restore();
	}

	/** @returns {Moment[]} the next moments, which may be none */
	more() {
		if (owner !== this) this.#restore();
		const action = this.actions[this.#performed];
		if (action?.step === this.#step) return [this.#perform()];
		let batch;
		if (action) {
			const steps = Math.min(batchSteps, action.step - this.#step);
			batch = call("on", unlimited, steps);
			this.#step += steps;
		} else {
			this.reached += batchMs;
			batch = call("on", this.reached, unlimited);
			this.#step = null;
		}
		this.over = batch.over;
		const moments = byStep(batch.moments ?? []);
		for (const moment of moments) this.#note(moment);
		return moments;
	}

	/**
	 * branch returns the run in which the user acts after a moment of this one, and the moment of that action. The new
	 * run continues from there. This run does not change.
	 * @param {Action[]} earlier the actions up to that moment
	 * @param {Moment} moment
	 * @param {number} now the time on the clock; no other moment lies between
	 * @param {string} deed
	 * @returns {{run: Simulated, moment: Moment}}
	 */
	branch(earlier, moment, now, deed) {
		const run = new Simulated(this.scenario, earlier, this.header);
		run.#performed = earlier.length;
		run.#lastStep = moment.step;
		if (now - moment.t > tickMs) {
			// At the step of that moment, the action would set the clock of a silent cluster back by seconds.
			run.#restore();
			call("on", now, unlimited);
			run.#lastStep = call("act", "").step - 1; // only an action reports the step, and the empty one is rejected
			run.#restore();
		} else if (owner === this && this.#step === moment.step && this.#performed === earlier.length) {
			owner = run; // or each of several actions in a row would replay the whole run
			run.#step = moment.step;
		} else {
			run.#restore();
		}
		run.actions = [...earlier, { step: run.#step, deed }];
		return { run, moment: run.#perform() };
	}

	/** #restore replays the run up to its last moment, and returns the first line of its trace. */
	#restore() {
		const header = call("open", encode(this.scenario));
		owner = this;
		for (const { step, deed } of this.actions.slice(0, this.#performed)) {
			call("skip", step);
			call("act", deed);
		}
		call("skip", this.#lastStep);
		this.#step = this.#lastStep;
		return header;
	}

	#perform() {
		const action = this.actions[this.#performed++];
		const part = partOf(call("act", action.deed));
		const moment = { step: action.step, t: part.t, parts: [part], action };
		this.#note(moment);
		return moment;
	}

	/** @param {Moment} moment */
	#note(moment) {
		this.#lastStep = moment.step;
		this.reached = Math.max(this.reached, moment.t);
	}
}

/** @returns {Part} */
const partOf = ({ t, lines = [], deed, wrong }) => ({ t: t / 1e6, lines, deed, wrong });

/**
 * byStep joins each step with the actions and the caption that a story adds to it.
 * @param {object[]} results values of play.Moment
 * @returns {Moment[]}
 */
function byStep(results) {
	const moments = [];
	for (const result of results) {
		const scripted = Boolean(result.deed || result.say);
		const part = { ...partOf(result), scripted };
		const isNew = !scripted || moments.at(-1)?.step !== result.step;
		if (isNew) moments.push({ step: result.step, t: part.t, parts: [] });
		moments.at(-1).parts.push(part);
		if (result.say) moments.at(-1).say = result.say;
	}
	return moments;
}

/** Recorded is a trace of balsa sim or of a real member. Nobody can act in it. */
export class Recorded {
	/** @type {Action[]} */
	actions = [];

	/** @type {Moment[]} */
	#moments = [];
	#returned = 0;

	/** @param {string} text */
	constructor(text) {
		const [header, ...lines] = text.split("\n").filter(Boolean).map(decodeLine);
		if (header?.format !== "balsa-trace" || header.version !== 1) throw new Error(notATrace);
		this.header = header;
		for (const line of lines) {
			// Lines of one time belong together: between an event and its status, a member is in no real state.
			const t = (line.t ?? 0) / 1e6;
			if (t <= this.#moments.at(-1)?.t) this.#moments.at(-1).parts[0].lines.push(line);
			else this.#moments.push({ step: 0, t, parts: [{ t, lines: [line] }] });
		}
		if (lines.length === 0) throw new Error("This trace has no events. Open another one.");
	}

	get over() {
		return this.#returned >= this.#moments.length;
	}

	get reached() {
		return this.#moments[this.#returned]?.t ?? Infinity;
	}

	/** @returns {Moment[]} */
	more() {
		const from = this.#returned;
		this.#returned += batchSteps;
		return this.#moments.slice(from, this.#returned);
	}
}

const notATrace = "This is not a trace of this version. Write one with balsa sim replay SEED --trace FILE.";

/**
 * @param {string} line
 * @param {number} i
 */
function decodeLine(line, i) {
	try {
		return decode(line);
	} catch {
		throw new Error(i === 0 ? notATrace : `Line ${i + 1} of the trace is not JSON. Write the trace again.`);
	}
}
