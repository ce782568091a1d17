// The playground: it plays a run at a pace at which people can see it, and tells what they do.

import { drawActs } from "/static/acts.js";
import { isBeat, isCut } from "/static/cluster.js";
import { $, tell } from "/static/dom.js";
import { Film } from "/static/film.js";
import { drawLogs } from "/static/logs.js";
import { drawLamps, drawSentences, drawStories } from "/static/panels.js";
import { call, load, Recorded, Simulated } from "/static/run.js";
import { Stage } from "/static/stage.js";

const stories = await (await fetch("/static/stories.json")).json();
const free = { name: "free", title: "Play freely", asks: "What if …?" };

let film = null; // nothing is played before the simulator is there
let story = null; // that is told, until somebody acts
let now = 0; // the time that is shown, in simulated milliseconds
let playing = false;
let reading = null; // {left, whole}: time stands still while people read
let selected = 0; // a member's id

// What is played.

// open plays what the address of the page says. An address is a link to a run, with all that was done in it.
async function open() {
	const at = new URLSearchParams(location.hash.slice(1));
	const deeds = readDeeds(at.get("do") ?? "");
	story = stories.find((s) => s.name === at.get("story")) ?? null;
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
		} else if (story) {
			begin(new Simulated({ calm: true, seed: story.seed, members: story.members, story }), story.asks);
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
	$("lamps").hidden = Boolean(run.header.recorded); // one member cannot show what holds of all
	now = selected = 0;
	reading = null;
	playing = true;
	news = "";
	say(words);
	for (const b of $("stories").querySelectorAll("button")) {
		const is = b.dataset.name === (story?.name ?? (run.what?.calm ? free.name : ""));
		b.setAttribute("aria-current", is);
		if (is) b.scrollIntoView({ block: "nearest", inline: "center" });
	}
}

function complain(e) {
	playing = false;
	say(e.message, true);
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
	$("say").textContent = words;
	$("say").classList.toggle("wrong", wrong);
	tell(words);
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
		const whole = (1500 + 45 * moment.say.length) / Math.sqrt(Math.max(1, $("speed").value));
		reading = { left: whole, whole };
	}
	const main = moment.told.findLast((s) => s.main);
	if (main && !moment.say) {
		if (story) tell(main.text);
		else news = main.text;
	}
	const failed = film.cluster.failed;
	if (failed && !$("say").classList.contains("wrong")) say(`${failed.what} does not hold: ${failed.text}`, true);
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
	if (film.atEnd && (film.run.over || film.isFull)) {
		playing = false;
		if (film.isFull) say("The run is too long to keep. Go back, or start another.");
	}
}

// calmFor is for how many milliseconds step waits for news in a calm cluster. There may never be any, and heartbeats
// would fill the film.
const calmFor = 10_000;

// step goes on to the next moment that there is something to say about.
function step() {
	playing = false;
	reading = null;
	const from = { at: film.at, now };
	for (let tries = 0; tries < 20_000; tries++) {
		if (film.run.what?.calm && now > from.now + calmFor) {
			film.seek(from.at);
			now = from.now;
			news = "";
			return say("Nothing more happens by itself. Write something, or break something.");
		}
		const moment = film.next(now + 60_000, 200);
		if (!moment) {
			if (film.run.over || film.isFull) return;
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
	reading = null;
	let at = film.at - 1;
	while (at > 0 && film.moments[at - 1].told.length === 0 && !film.moments[at - 1].say) at--;
	film.seek(at);
	now = film.cluster.t;
	sayAgain();
}

// before goes to where the story said something else.
function before() {
	let at = film.moments.slice(0, film.at).findLastIndex((m) => m.say);
	at = film.moments.slice(0, at).findLastIndex((m) => m.say);
	if (at < 0) return;
	playing = false;
	reading = null;
	film.seek(at + 1);
	now = film.cluster.t;
	sayAgain();
}

// sayAgain shows what the story said last, at the moment that is shown.
function sayAgain() {
	const last = film.moments.slice(0, film.at).findLast((m) => m.say);
	if (last) say(last.say);
}

function act(deed) {
	story = null;
	reading = null;
	const moment = film.act(deed);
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
	stage.draw(film.cluster, now, selected);
	drawLogs($("logs").querySelector("table"), film.cluster);
	drawActs($("acts"), film.cluster, selected, whyNot(), act);
	$("play").textContent = playing ? "Pause" : "Play";
	$("back").disabled = film.at < 2;
	$("before").hidden = film.said < 2;
	$("clock").textContent = `${(now / 1000).toFixed(2)} s`;
	$("past").max = Math.max(film.end, now);
	if (document.activeElement !== $("past") || playing) $("past").value = now;
	$("reading").style.width = reading ? `${100 * (1 - reading.left / reading.whole)}%` : "0";
	drawSentences($("rules").querySelector("ol"), film.last(14));
	drawLamps($("lamps"), film.cluster.failed);
}

$("play").addEventListener("click", () => {
	playing = !playing;
	if (playing) reading = null;
});
$("step").addEventListener("click", step);
$("back").addEventListener("click", back);
$("before").addEventListener("click", before);
$("past").addEventListener("input", () => {
	playing = false;
	reading = null;
	film.seekTime(Number($("past").value));
	now = Number($("past").value);
	sayAgain();
});
$("open").addEventListener("submit", (event) => {
	event.preventDefault();
	location.hash = `#replay=${encodeURIComponent($("printed").value)}`;
});
$("file").addEventListener("change", async () => {
	try {
		story = null;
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
		if (playing && reading) {
			reading.left -= ms;
			if (reading.left <= 0) reading = null;
		} else if (playing) {
			try {
				pass(ms * pace());
			} catch (e) {
				complain(e);
			}
		}
		draw();
	}
	requestAnimationFrame(frame);
}

drawStories($("stories"), [...stories, free], ({ name }) => {
	const to = name === free.name ? "#members=5&seed=1" : `#story=${name}`;
	if (location.hash === to) open();
	else location.hash = to;
});
await open();
requestAnimationFrame(frame);
