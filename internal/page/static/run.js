// Runs that the page can play. Each gives moments ({step, t, deed, say, lines}): t and all times are in milliseconds
// here, lines are those of a trace (docs/internals/formats.md).
//
// Simulated is a run of the simulator, in this page. Recorded is a trace from a file, in which one cannot act. A run of
// another kind needs the same: header, over, told, more and, if one can act, act and again.

import { deeds } from "/static/rules.js";

let simulator;

// load starts the simulator. It is a megabyte or two, and no second page needs it.
export function load() {
	simulator ??= (async () => {
		const packed = await fetch("/static/play.wasm.gz");
		if (!packed.ok) throw new Error(`failed to load the simulator: ${packed.status}`);
		const bytes = new Response(packed.body.pipeThrough(new DecompressionStream("gzip"))).arrayBuffer();
		await import("/static/wasm_exec.js");
		const go = new Go();
		const { instance } = await WebAssembly.instantiate(await bytes, go.importObject);
		go.run(instance);
		for (const { Name, Meaning } of call("deeds")) deeds[Name] = Meaning;
	})();
	return simulator;
}

// call calls a function of internal/page/play/wasm.
export function call(name, ...args) {
	const answer = JSON.parse(globalThis.balsa[name](...args));
	if (answer?.error) throw new Error(answer.error);
	return answer;
}

const inMs = (moment) => ({ ...moment, t: moment.t / 1e6, lines: moment.lines ?? [] });

export class Simulated {
	constructor(what) {
		this.what = what;
		this.over = false;
		this.told = !what.story;
		this.header = call("open", JSON.stringify(what));
	}

	// more lets the run go on until a time, for so many steps at most.
	more(until, steps) {
		const on = call("on", until, steps);
		this.over = on.over;
		this.told = on.told;
		return (on.moments ?? []).map((moment) => ({ ...inMs(moment), scripted: Boolean(this.what.story) }));
	}

	act(deed) {
		this.told = true;
		return inMs(call("act", deed));
	}

	// again plays the run from the start up to the last of these moments, with what was done until then.
	again(moments) {
		const deeds = moments.filter((m) => m.deed && !m.wrong).map((m) => ({ step: m.step, do: m.deed }));
		this.what = { ...this.what, story: undefined, deeds };
		this.over = false;
		call("open", JSON.stringify(this.what));
		call("skip", moments.at(-1)?.step ?? 0);
	}
}

export class Recorded {
	constructor(text) {
		const lines = text
			.split("\n")
			.filter(Boolean)
			.map((line) => JSON.parse(line));
		this.header = lines.shift();
		if (this.header?.format !== "balsa-trace" || this.header.version !== 1) {
			throw new Error("this is not a trace of balsa sim, or it is from another version");
		}
		this.moments = lines.map((line) => ({ step: 0, t: (line.t ?? 0) / 1e6, lines: [line] }));
		this.at = 0;
		this.told = true;
	}

	get over() {
		return this.at === this.moments.length;
	}

	more(until, steps) {
		const from = this.at;
		while (!this.over && this.at < from + steps && this.moments[this.at].t <= until) this.at++;
		return this.moments.slice(from, this.at);
	}
}
