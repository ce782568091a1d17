// The playground: it plays a run at a pace at which people can see it, and tells what they do.

import { drawActs } from "/static/acts.js";
import { isBeat, isCut } from "/static/cluster.js";
import { marked, plain, withLetters } from "/static/commands.js";
import { $, element, tell, text } from "/static/dom.js";
import { endless, Film } from "/static/film.js";
import { drawLogs } from "/static/logs.js";
import { drawLamps, drawSentences, drawStories } from "/static/panels.js";
import { call, load, Recorded, Simulated } from "/static/run.js";
import { Stage } from "/static/stage.js";
import { StoryScale, TimeScale } from "/static/timeline.js";

const stories = await (await fetch("/static/stories.json")).json();
const free = { name: "free", title: "Free play", asks: "What happens if you break it?" };

let film = null; // nothing is played before the simulator is there
let story = null; // that is told, until somebody acts
let now = 0; // the time that is shown, in simulated milliseconds
let playing = false;
let reading = null; // {left, whole}: time stands still while people read
let selected = 0; // a member's id
let scale = null; // of the slider
let sought = null; // a position of the slider that the simulator has not reached yet
let acted = false;
let opening = ""; // what is said before anything happens

// What is played.

// open plays what the address of the page says. An address is a link to a run, with all that was done in it.
async function open() {
	const at = new URLSearchParams(location.hash.slice(1));
	const deeds = readDeeds(at.get("do") ?? "");
	const chosen = stories.find((s) => s.name === at.get("story"));
	try {
		if (at.has("recording")) {
			const trace = await fetch("/recording.jsonl");
			if (!trace.ok) throw new Error("There is no recording here: balsa replay FILE --page shows one.");
			return openTrace(await trace.text());
		}
		await load();
		if (at.has("replay")) {
			begin(
				new Simulated({ ...call("parse", at.get("replay")), deeds }),
				"A simulator run, replayed from its seed.",
			);
		} else if (chosen) {
			begin(new Simulated({ calm: true, seed: chosen.seed, members: chosen.members, story: chosen }), "");
		} else if (at.has("members")) {
			const run = { calm: true, seed: Number(at.get("seed")), members: Number(at.get("members")), deeds };
			begin(new Simulated(run), "This cluster is yours. It has no faults until you inject them.");
		} else {
			location.replace("#story=election");
		}
	} catch (e) {
		complain(e);
	}
}

// openTrace plays the trace of a simulated run, or of a real member.
function openTrace(text) {
	const run = new Recorded(text);
	const { recorded, began } = run.header;
	begin(run, recorded ? `What n${recorded} saw and did from ${began} on.` : "A recorded run, as it happened.");
}

// readDeeds reads what was done, and after which steps, as writeAddress writes it.
const readDeeds = (text) =>
	text
		.split(",")
		.filter(Boolean)
		.map((deed) => {
			const [step, what] = deed.split(":");
			return { step: Number(step), do: what };
		});

function begin(run, words) {
	film = new Film(run);
	story = run.what?.story ?? null;
	$("lamps").hidden = Boolean(run.header.recorded); // one member cannot show what holds of all
	now = selected = 0;
	reading = null;
	playing = true;
	news = "";
	sought = null;
	acted = false;
	opening = words;
	say(words);
	setScale();
	window.scrollTo(0, 0); // the form for failed runs is at the bottom
	for (const b of $("stories").querySelectorAll("button")) {
		const is = b.dataset.name === (story?.name ?? (run.what?.calm ? free.name : ""));
		b.setAttribute("aria-current", is);
		if (is) b.scrollIntoView({ block: "nearest", inline: "center" });
	}
}

function setScale() {
	scale = story ? new StoryScale(film, story.beats.filter((beat) => beat.say).length) : new TimeScale(film);
	$("ticks").replaceChildren(...Array.from({ length: scale.captions }, () => element("span")));
	const { header, what } = film.run;
	const replayed = header.recorded ? "Recording of a real member" : `Simulator run, seed ${header.seed}`;
	text($("asks"), story?.asks ?? (what?.calm ? free.asks : replayed));
	$("lettered").hidden = Boolean(header.recorded);
}

function complain(e) {
	playing = false;
	sought = null;
	say(e.message, true);
	window.scrollTo(0, 0);
}

// writeAddress makes the address a link to what is shown, once somebody has acted.
function writeAddress() {
	const what = film.run.what;
	const done = film.moments
		.slice(0, film.at)
		.filter((m) => m.deed && !m.wrong)
		.map((m) => `${m.step}:${m.deed}`);
	const printed = `-seed=${what.seed} ${what.flags ?? ""}`.trim();
	const run = what.calm ? `members=${what.members}&seed=${what.seed}` : `replay=${encodeURIComponent(printed)}`;
	history.replaceState(null, "", `#${run}&do=${done.join(",")}`);
}

// What is said.

function say(words, wrong = false) {
	$("say").replaceChildren(...marked(words));
	$("say").classList.toggle("wrong", wrong);
	tell(plain(words));
}

function sayFailure() {
	const { what, text } = film.cluster.failed;
	news = "";
	say(`${what} does not hold: ${withLetters(text)}`, true);
}

// read stops time for as long as it takes to read a caption.
function read(words) {
	const whole = (1500 + 45 * words.length) / Math.sqrt(Math.max(1, $("speed").value));
	reading = { left: whole, whole };
}

// sayNews says what has happened in a run without a story. When much happens, some of it is left out.
function sayNews() {
	if (!news || (playing && performance.now() < newsAt + 1500)) return;
	say(news);
	news = "";
	newsAt = performance.now();
}

let news = ""; // to be said
let newsAt = 0; // when some was said

// take takes in a moment that is shown now.
function take(moment) {
	if (moment.say) {
		say(moment.say);
		read(moment.say);
	}
	const main = moment.told.findLast((s) => s.main);
	if (main && !moment.say) {
		if (story) tell(plain(main.text));
		else news = main.text;
	}
	if (film.cluster.failed) sayFailure();
}

// Time.

// pace returns how many simulated milliseconds pass in one of the reader's. What is worth seeing takes longer. A run
// that has an end is played as fast as can be, if that is wanted.
function pace() {
	if (!film.run.what?.calm && $("speed").value === "100") return 1000;
	const worth = Object.values(film.cluster.messages).some((m) => !isBeat(m));
	return (worth ? 0.1 : 0.3) * Number($("speed").value);
}

// pass lets time pass, until there is something to read.
function pass(ms) {
	const until = now + ms;
	const began = performance.now();
	while (!reading) {
		const moment = film.next(until);
		if (!moment) break;
		now = moment.t;
		take(moment);
		if (performance.now() - began > 25) return; // the page must answer in between
	}
	if (!reading) now = until;
	if (film.atEnd && film.isComplete) {
		playing = false;
		now = film.end;
		if (film.isFull) say("The run is too long to keep. Go back, or start another.");
	}
}

// calmFor is for how many milliseconds step waits for news in a calm cluster. There may never be any, and heartbeats
// would fill the film.
const calmFor = 10_000;

// step goes on to the next moment that there is something to say about.
function step() {
	playing = false;
	reading = sought = null;
	const from = { at: film.at, now };
	for (let tries = 0; tries < 20_000; tries++) {
		if (film.run.what?.calm && now > from.now + calmFor) {
			film.seek(from.at);
			now = from.now;
			news = "";
			return say("Nothing more happens by itself. Write a command, or inject a fault.");
		}
		const moment = film.next(now + 60_000, 200);
		if (!moment) {
			if (film.isComplete) return;
			continue;
		}
		now = moment.t;
		take(moment);
		reading = null;
		if (moment.told.length > 0 || moment.say) return;
	}
}

// back goes to the moment before that there was something to say about.
function back() {
	playing = false;
	reading = sought = null;
	let at = film.at - 1;
	while (at > 0 && film.moments[at - 1].told.length === 0 && !film.moments[at - 1].say) at--;
	film.seek(at);
	now = film.cluster.t;
	sayAgain();
}

// seek pauses, and goes to a position of the slider as soon as the run is simulated that far.
function seek(position) {
	playing = false;
	reading = null;
	sought = Math.min(scale.max, Math.max(0, position));
	arrive();
}

function arrive() {
	const point = sought === null ? null : scale.point(sought);
	if (!point) return;
	sought = null;
	film.seek(point.at);
	now = point.now;
	sayAgain();
}

// turn goes so many captions forward or back. A story that was playing continues from there.
function turn(by) {
	const wasPlaying = playing;
	seek(Math.round(sought ?? film.caption) + by);
	if (!wasPlaying || sought !== null) return;
	playing = true;
	read($("say").textContent);
}

// simulateAhead runs the simulator beyond what is shown, a little in each frame: the slider needs to know where a story
// or a finite run ends. After a user action it stops, because each further action would replay the run.
function simulateAhead() {
	const began = performance.now();
	while (!film.isComplete && performance.now() - began < (sought === null ? 8 : 40)) {
		if (story ? !film.run.told : !film.run.what?.calm && !acted) film.extend(endless, 10);
		else if (sought !== null && !story && film.reached < sought) film.extend(sought, 100);
		else break;
	}
	arrive();
}

// sayAgain shows what was said last, at the moment that is shown.
function sayAgain() {
	news = "";
	if (film.cluster.failed) return sayFailure();
	const past = film.moments.slice(0, film.at);
	if (story) return say(past.findLast((m) => m.say)?.say ?? opening);
	const last = past.findLast((m) => m.say || m.told.some((s) => s.main));
	say(last?.say ?? last?.told.findLast((s) => s.main).text ?? opening);
}

function act(deed) {
	const wasStory = story;
	story = reading = sought = null;
	acted = true;
	const moment = film.act(deed);
	if (wasStory) {
		setScale();
		say("This cluster is yours now. Select the story again to restart it.");
	}
	now = moment.t;
	take(moment);
	if (!moment.wrong) return writeAddress();
	news = "";
	say(moment.told[0].text, true);
}

// choose takes in that somebody points at something in the picture.
function choose(kind, thing) {
	if (kind === "member") selected = selected === thing.id ? 0 : thing.id;
	else if (!film.run.act) return;
	else if (kind === "message") act(`lose.${thing.id}`);
	else act(`${isCut(film.cluster, thing.a, thing.b) ? "mend" : "cut"}.n${thing.a}/n${thing.b}`);
}

// The page.

// whyNot says why nothing can be done, or nothing.
function whyNot() {
	const { recorded, began } = film.run.header;
	if (recorded) return `A real cluster as n${recorded} saw it, from ${began} on. The others were not recorded.`;
	if (!film.run.act) return "This is a recording: it is read-only.";
	return film.run.over && film.atEnd ? "The run is over. Go back to act." : "";
}

const stage = new Stage($("stage"), choose);

function draw() {
	sayNews();
	stage.draw(film.cluster, film.entries, now, selected);
	drawLogs($("logs").querySelector("table"), film.cluster, film.entries);
	drawActs($("acts"), film.cluster, selected, whyNot(), act);
	text($("play"), playing ? "Pause" : "Play");
	$("back").disabled = film.at < 2;
	text($("clock"), `${(now / 1000).toFixed(2)} s`);
	drawProgress();
	$("reading").style.width = reading ? `${100 * (1 - reading.left / reading.whole)}%` : "0";
	drawSentences($("rules").querySelector("ol"), film.last(14));
	drawLamps($("lamps"), film.cluster.failed);
}

function drawProgress() {
	scale.fit?.(now, playing);
	const position = sought ?? scale.position(now);
	const caption = Math.max(0, film.caption);
	$("past").max = scale.max;
	if (!dragging) $("past").value = position;
	$("track").style.setProperty("--played", Math.min(1, position / scale.max || 0));
	$("captions").hidden = !story;
	$("length").hidden = Boolean(story) || !film.isComplete;
	text($("count"), `${caption + 1} of ${scale.captions}`);
	text($("length"), `${(film.end / 1000).toFixed(1)} s in total`);
	$("past").ariaValueText = story ? `caption ${$("count").textContent}` : `${Math.round(now / 1000)} seconds`;
	$("before").disabled = caption === 0;
	$("after").disabled = caption === scale.max;
	$("onward").hidden = !story || caption < scale.max;
	text($("onward"), story === stories.at(-1) ? `${free.title} ›` : "Next story ›");
}

let dragging = false; // the slider

$("play").addEventListener("click", () => {
	playing = !playing;
	if (playing) reading = sought = null;
});
$("step").addEventListener("click", step);
$("back").addEventListener("click", back);
$("before").addEventListener("click", () => turn(-1));
$("after").addEventListener("click", () => turn(1));
$("onward").addEventListener("click", () => openStory(stories[stories.indexOf(story) + 1] ?? free));
$("past").addEventListener("input", () => film && seek(Number($("past").value)));
$("past").addEventListener("pointerdown", () => (dragging = true));
for (const name of ["pointerup", "pointercancel"]) window.addEventListener(name, () => (dragging = false));
$("past").addEventListener("keydown", (event) => {
	// The browser's own step, a hundredth of the scale, would snap back to the caption.
	const by = { ArrowLeft: -1, ArrowDown: -1, ArrowRight: 1, ArrowUp: 1 }[event.key];
	if (!story || !by) return;
	event.preventDefault();
	turn(by);
});
$("open").addEventListener("submit", (event) => {
	event.preventDefault();
	location.hash = `#replay=${encodeURIComponent($("printed").value)}`;
});
$("file").addEventListener("change", async () => {
	try {
		openTrace(await $("file").files[0].text());
	} catch (e) {
		complain(e);
	}
});
document.addEventListener("keydown", (event) => {
	if (!film || event.target.closest("input, select, textarea") || event.ctrlKey || event.metaKey || event.altKey)
		return;
	const keys = {
		ArrowLeft: back,
		ArrowRight: step,
		" ": event.target.closest("button, [role=button]") ? null : () => $("play").click(),
	};
	if (!keys[event.key]) return;
	event.preventDefault();
	keys[event.key]();
});
window.addEventListener("hashchange", open);

let lastFrame = performance.now();
function frame(at) {
	const ms = Math.min(100, at - lastFrame);
	lastFrame = at;
	if (film) {
		try {
			if (playing && reading) {
				reading.left -= ms;
				if (reading.left <= 0) reading = null;
			} else if (playing) {
				pass(ms * pace());
			}
			simulateAhead();
		} catch (e) {
			film.run.over = true; // or the same error is reported in every frame
			complain(e);
		}
		draw();
	}
	requestAnimationFrame(frame);
}

function openStory({ name }) {
	const to = name === free.name ? "#members=5&seed=1" : `#story=${name}`;
	if (location.hash === to) open();
	else location.hash = to;
}

drawStories($("stories"), [...stories, free], openStory);
await open();
requestAnimationFrame(frame);
