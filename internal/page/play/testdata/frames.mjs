// The frame is a function of the link: see TestFrames in page_test.go.

import assert from "node:assert/strict";
import { call, check, files, stories, User } from "./user.mjs";

/** random returns a seeded function that draws an integer below n (a linear congruential generator). */
function random(seed) {
	let state = Math.imul(seed, 2654435761);
	return (n) => {
		state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
		return Math.floor((state / 2 ** 32) * n);
	};
}

/** The simulated time within which a walk stays. Each comparison replays the run, so it bounds the test's cost. */
const horizon = 5000;

/** walk uses the controls at random. After each move, the link must give the same frame, by a jump and by playing. */
async function walk(seed, start, moves) {
	const draw = random(seed);
	const pick = (list) => list[draw(list.length)];
	let user = await User.open(start);
	const history = []; // the links and frames that the browser's Back and Forward buttons lead to
	const controls = {
		play() {
			if (!user.playback.playing) user.playback.toggle();
			const speed = pick([0.4, 1, 3, 100]);
			for (let frames = draw(60); frames >= 0 && user.playback.film.now < horizon; frames--) {
				user.animate(draw(101), speed, draw(30));
			}
		},
		step: () => user.playback.step(),
		back: () => user.playback.back(),
		slide: () => user.slide(user.playback.story ? draw(600) / 100 : draw(horizon * 10) / 10),
		turn() {
			if (user.playback.story) user.playback.turn(pick([-1, 1]));
			user.arrive();
		},
		act() {
			const [link, frame, deeds] = [user.playback.permalink, user.frame, user.deeds()];
			if (deeds.length === 0) return;
			const { rejected } = user.playback.act(pick(deeds));
			if (!rejected) return;
			assert.equal(user.playback.permalink, link, "a rejected action has changed the link");
			assert.deepEqual(user.frame, frame, "a rejected action has changed the frame");
		},
		async navigate() {
			if (history.length === 0) return;
			const { link, frame } = pick(history);
			user = await User.open(link);
			assert.deepEqual(user.frame, frame, `returning to ${link} gives another frame`);
		},
	};
	for (let i = 0; i < moves; i++) {
		await controls[pick([...Object.keys(controls), "act", "act", "slide", "play"])]();
		const [link, frame] = [user.playback.permalink, user.frame];
		history.push({ link, frame });
		checkCaption(frame);
		// Not after every move: opening a link takes the simulator, and the walk must also continue undisturbed.
		if (draw(3) > 0 && i < moves - 1) continue;
		assert.deepEqual((await User.open(link)).frame, frame, `${link} gives another frame`);
	}
	const { link, frame } = history.at(-1);
	assert.deepEqual(await playedTo(link), frame, `playing up to ${link} gives another frame`);
}

/** playedTo returns the frame of a link, reached from the start with one moment in each animation frame. */
async function playedTo(link) {
	const [parameter, name, value] = /&(moment|t)=([\d.]+)/.exec(link);
	const user = await User.open(link.replace(parameter, ""));
	const { film } = user.playback;
	const isThere = () => (name === "moment" ? film.count >= Number(value) : film.now >= Number(value));
	while (!isThere()) user.playback.playTo(Math.min(film.now + 10, name === "t" ? value : Infinity), () => false);
	return user.frame;
}

/** checkCaption checks what a caption says of a member's process against the picture. */
function checkCaption({ caption, members }) {
	const [, id, verb] = /^n(\d) (is killed|stops|restarts|starts with)/.exec(caption.text) ?? [];
	if (!id) return;
	const isUp = members.some((m) => m.id === Number(id) && m.up);
	assert.equal(isUp, verb.includes("starts"), `the picture contradicts “${caption.text}”`);
}

/** trace returns the trace of a run of the simulator, as balsa sim writes it. */
function trace(seed) {
	const header = call("open", JSON.stringify({ seed, flags: "members=3 duration=1s" }));
	const lines = call("on", 1500, 1e9).moments.flatMap((moment) => moment.lines);
	return [header, ...lines].map((line) => JSON.stringify(line)).join("\n");
}

const member = (frame, id) => frame.members.find((m) => m.id === id);
const cases = {};

const starts = [
	(seed) => `#members=3&seed=${seed}`,
	(seed) => `#story=${stories[seed % stories.length].name}`,
	(seed) => `#members=3&seed=${seed}&do=150:pause.n2,200:kill.n1,230:kill.n3,260:kill.n2,275:start.n1,280:start.n3`,
	(seed) => `#members=5&seed=${seed}&do=279:kill.n4,688:cut.n2/n3,768:write.n1`,
	(seed) => `#replay=-seed=${seed}%20-members=3%20-duration=1s`,
];
for (let seed = 1; seed <= Number(process.env.PLAYGROUND_SEEDS); seed++) {
	cases[`seed ${seed}`] = () => walk(seed, starts[seed % starts.length](seed), 24);
}

cases["a trace"] = async () => {
	await User.open("#members=1"); // loads the simulator
	files.set("a.jsonl", trace(6));
	await walk(1, "#file=a.jsonl", 40);
};

cases["a jump over steps without moments"] = async () => {
	const link = "#members=5&seed=1&do=279:kill.n4,688:cut.n2/n3,768:write.n1";
	const user = await User.open(link);
	user.slide(9000);
	assert.deepEqual(user.frame, await playedTo(user.playback.permalink));
};

cases["an action before those of the link"] = async () => {
	const user = await User.open("#members=5&seed=1&t=500&do=688:cut.n2/n3,768:kill.n5");
	assert.deepEqual(user.playback.act("kill.n1"), { rejected: "", dropped: 2 });
	user.slide(6000);
	assert(member(user.frame, 5).up);
	assert.deepEqual((await User.open(user.playback.link)).frame, user.frame);
};

cases["an action in a silent cluster keeps the time"] = async () => {
	const user = await User.open("#members=1&seed=1&t=20000&do=50:kill.n1");
	user.press(1, "Start");
	assert(user.playback.film.now >= 19_900 && user.playback.film.now <= 20_000, user.frame.clock);
	assert.deepEqual((await User.open(user.playback.link)).frame, user.frame);
};

cases["a seed above 2^53"] = async () => {
	for (const link of ["#members=3&seed=9007199254740993", "#replay=-seed=9007199254740993"]) {
		assert.equal((await User.open(link)).playback.film.run.header.seed, "9007199254740993");
	}
};

cases["a removed member stays removed without a leader"] = async () => {
	const user = await User.open("#members=3&seed=2&t=2000");
	const { leader } = user.frame;
	const removed = (leader % 3) + 1;
	user.press(removed, "Kill");
	user.press(removed, "Remove");
	assert(user.playUntil((frame) => !member(frame, removed)));
	user.press(leader, "Kill");
	assert(!member(user.frame, removed));
};

cases["a malformed link"] = async () => {
	for (const link of ["story=x", "members=x", "members=3&seed=-1", "members=3&do=1", "members=3&t=x", "file=b"]) {
		await assert.rejects(User.open(`#${link}`), /Correct the link|Open it with/, link);
	}
};

await check(cases);
