// Each caption is true of its frame, and each story's task can be done: see TestCaptionsAndTasks in page_test.go.

import assert from "node:assert/strict";
import { claims, Picture } from "./claims.mjs";
import { check, stories, User } from "./user.mjs";

const look = (user) => new Picture(user.frame);

/** eventually plays until the picture meets a condition. */
function eventually(user, condition) {
	const holds = user.playUntil((frame) => condition(new Picture(frame)));
	assert(holds, `never: ${condition}, in ${user.playback.permalink}`);
}

/** never plays for three election timeouts, in which the picture must not meet a condition. */
function never(user, condition) {
	const holds = user.playUntil((frame) => condition(new Picture(frame)), 3 * user.playback.film.cluster.timeout);
	assert(!holds, `${condition}, in ${user.playback.permalink}`);
}

/** losesLeader checks that the leader steps down, and that no other member takes over. */
function losesLeader(user) {
	eventually(user, (p) => !p.frame.leader);
	never(user, (p) => p.frame.leader);
}

/**
 * tasks has a pattern for each story's task, and a function that does what it says with the controls on the screen.
 * @type {Record<string, [RegExp, (user: User, ...ids: number[]) => void]>}
 */
const tasks = {
	election: [
		/Select n(\d) and kill it too.*restart the others/,
		(user, d) => {
			user.press(d, "Kill");
			losesLeader(user);
			for (const id of look(user).withRole("down")) user.press(id, "Start");
			eventually(user, (p) => p.frame.leader);
		},
	],
	split: [
		/Cut two more links so that no member reaches two others/,
		(user) => {
			user.clickLink(1, 3);
			user.clickLink(2, 4);
			losesLeader(user);
		},
	],
	repair: [
		/Kill a follower, write a few times, and restart it/,
		(user) => {
			const [follower] = look(user).withRole("follower");
			user.press(follower, "Kill");
			for (let i = 0; i < 3; i++) user.press(0, "Write a command");
			eventually(user, (p) => p.isCommitted("G"));
			user.press(follower, "Start");
			eventually(user, (p) => p.entry(follower, "G"));
		},
	],
	figure8: [
		/Go back to “three of five”, and play until a write to n(\d) is committed.*start and reconnect n(\d)/,
		(user, l, f) => {
			while (!user.frame.caption.text.includes("three of five have")) user.playback.turn(-1);
			user.playback.turn(-1);
			assert.equal(user.frame.task, "", "the task is shown before its first step");
			user.playback.turn(1);
			user.press(l, "Write");
			eventually(user, (p) => p.isCommitted("B"));
			user.press(l, "Kill");
			user.press(f, "Start");
			user.press(f, "Reconnect");
			eventually(user, (p) => p.frame.leader);
			assert(!look(user).leads(f) && look(user).entry(user.frame.leader, "A"));
		},
	],
	partition: [
		/Cut links until no server can lead/,
		(user) => {
			for (const { a, b } of user.frame.links) if (a % 2 === 0 || b !== a + 1) user.clickLink(a, b);
			losesLeader(user);
		},
	],
	members: [
		/Add n5, then kill members/,
		(user) => {
			user.press(0, "Add n5");
			eventually(user, (p) => p.is(5, "follower") && !p.majorities() && p.log(5).at(-1)?.state === "committed");
			const followers = look(user).withRole("follower");
			user.press(followers[0], "Kill");
			user.press(0, "Write a command");
			eventually(user, (p) => p.isCommitted("A"));
			user.press(followers[1], "Kill");
			losesLeader(user);
		},
	],
	read: [
		/Read from a follower/,
		(user) => {
			const [follower] = look(user).withRole("follower");
			user.press(follower, "Read");
			eventually(user, (p) => p.sends(follower, "ReadIndex"));
			eventually(user, (p) => p.frame.caption.text === `n${follower} responds to the read: \`B\`.`);
		},
	],
	wipe: [
		/Kill n(\d) and start it again\. Then kill it and wipe its disk/,
		(user, c) => {
			user.press(c, "Kill");
			user.press(c, "Start");
			eventually(user, (p) => p.is(c, "follower"));
			user.press(c, "Kill");
			user.press(c, "Wipe disk");
			eventually(user, (p) => p.is(c, "down") && p.frame.caption.text.includes("reject it"));
		},
	],
	stall: [
		/Free one disk after another/,
		(user) => {
			user.press(1, "Free disk");
			never(user, (p) => p.isCommitted("B"));
			user.press(2, "Free disk");
			eventually(user, (p) => p.isCommitted("B"));
			user.press(3, "Free disk");
		},
	],
};

/** idsIn returns the members' numbers that a pattern captures in a caption. */
function idsIn(caption, pattern) {
	assert.match(caption, pattern, "the caption has changed: check what it claims, and update the test");
	return pattern.exec(caption).slice(1).map(Number);
}

/** checkCaptions plays a story to its task, and checks the first frame of each caption. */
function checkCaptions(user, story) {
	assert.equal(claims[story.name].length, story.beats.filter((beat) => beat.say).length, "claims and captions");
	const failures = [];
	claims[story.name].forEach(([pattern, conditions], i) => {
		assert(user.playUntil(() => user.playback.film.caption === i), `caption ${i + 1} never appears`);
		const { text } = user.frame.caption;
		const failed = conditions(look(user), ...idsIn(text, pattern)).findIndex((holds) => !holds);
		if (failed >= 0) failures.push(`condition ${failed + 1} of “${text}”, in ${user.playback.permalink}`);
	});
	assert.deepEqual(failures, [], `the picture does not show:\n${failures.join("\n")}`);
}

const cases = {};
for (const story of stories) {
	cases[story.name] = async () => {
		const user = await User.open(`#story=${story.name}`);
		checkCaptions(user, story);
		const [pattern, task] = tasks[story.name];
		const ids = idsIn(user.frame.caption.text, pattern);
		user.playUntil(() => false, Number(process.env.PLAYGROUND_WAIT_MS));
		assert.equal(user.frame.task, "", "the task is on the screen twice");
		const { text } = user.frame.caption;
		task(user, ...ids);
		assert.equal(user.frame.task, text, "the task is no longer on the screen");
		assert.equal((await User.open(user.playback.permalink)).frame.task, text, "the link does not show the task");
		assert.equal(user.frame.failed, null);
	};
}
await check(cases);
