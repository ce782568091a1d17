// Loads the page's modules in node, and operates them as the page's controls do. page_test.go sets the environment:
// PLAYGROUND_LOADER and PLAYGROUND_BINARY are the file URLs of a build of the simulator.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { register } from "node:module";
import { gzipSync } from "node:zlib";

register("./hooks.mjs", import.meta.url);

/** @param {string} path */
globalThis.fetch = async (path) => {
	if (!path.endsWith(".wasm.gz")) return new Response(readFileSync(new URL(`../..${path}`, import.meta.url)));
	const bytes = readFileSync(new URL(process.env.PLAYGROUND_BINARY));
	return new Response(process.env.PLAYGROUND_BINARY.endsWith(".gz") ? bytes : gzipSync(bytes, { level: 0 }));
};

const { deedOf, offersOf } = await import("/static/acts.js");
const { frameOf } = await import("/static/frame.js");
export const { files, Playback, stories } = await import("/static/playback.js");
export const { call } = await import("/static/run.js");

/** @typedef {import("../../static/frame.js").Frame} Frame */

export class User {
	/** @param {string} link */
	static async open(link) {
		const user = new User();
		user.playback = await Playback.open(link);
		user.arrive();
		return user;
	}

	/** @returns {Frame} */
	get frame() {
		return structuredClone(frameOf(this.playback.film, this.playback.hasTask));
	}

	/** arrive waits until the page has reached the position that was asked for. */
	arrive() {
		while (this.playback.isSeeking) this.animate(0, 1, 1);
	}

	/**
	 * animate runs one animation frame.
	 * @param {number} ms
	 * @param {number} speed
	 * @param {number} budget how much work the host gets done in it
	 */
	animate(ms, speed, budget) {
		this.playback.advance(ms, speed, () => budget-- > 0);
	}

	/** @param {number} value */
	slide(value) {
		this.playback.slide(value);
		this.arrive();
	}

	/**
	 * playUntil plays until a condition holds, for at most so many simulated milliseconds, and pauses.
	 * @param {(frame: Frame) => unknown} condition
	 * @returns {boolean} whether it has held
	 */
	playUntil(condition, ms = 15_000) {
		const { playback } = this;
		const end = playback.film.now + ms;
		playback.playing = true;
		let holds = condition(frameOf(playback.film, playback.hasTask));
		while (!holds && playback.playing && playback.film.now < end) {
			playback.reading = null;
			this.animate(100, 3, 0); // at most one moment
			holds = condition(frameOf(playback.film, playback.hasTask));
		}
		playback.playing = false;
		return Boolean(holds);
	}

	/**
	 * deeds returns all that the screen lets the user do.
	 * @returns {string[]}
	 */
	deeds() {
		const { frame } = this;
		if (frame.whyNoActions) return [];
		return [
			...[0, ...frame.members.map((m) => m.id)].flatMap((id) => offersOf(frame, id)).map((offer) => offer.deed),
			...frame.links.map((link) => deedOf("link", link)),
			...frame.messages.map((message) => deedOf("message", message)),
		];
	}

	/**
	 * press selects a member, or none with 0, and presses one of its buttons.
	 * @param {number} id
	 * @param {string} label
	 */
	press(id, label) {
		assert(id === 0 || this.frame.members.some((m) => m.id === id), `n${id} is not in the picture`);
		const offer = offersOf(this.frame, id).find((each) => each.label === label);
		assert(offer, `there is no button “${label}” for n${id}`);
		assert.equal(this.playback.act(offer.deed).rejected, "");
	}

	/**
	 * clickLink cuts or restores the link between two members.
	 * @param {number} a
	 * @param {number} b
	 */
	clickLink(a, b) {
		const link = this.frame.links.find((l) => l.a === Math.min(a, b) && l.b === Math.max(a, b));
		assert.equal(this.playback.act(deedOf("link", link)).rejected, "");
	}
}

/**
 * check runs the cases, reports each that fails, and ends the process: the simulator would keep it alive.
 * @param {Record<string, () => Promise<void>>} cases PLAYGROUND_CASE selects some with a regular expression
 */
export async function check(cases) {
	let report = "";
	for (const [name, run] of Object.entries(cases)) {
		if (!new RegExp(process.env.PLAYGROUND_CASE ?? "").test(name)) continue;
		try {
			await run();
		} catch (e) {
			report += `FAIL ${name}: ${e.stack}\n`;
		}
	}
	process.stdout.write(report, () => process.exit(report ? 1 : 0));
}
