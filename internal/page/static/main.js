// The playground's entry point: it connects the controls and the URL to a Playback, and draws its frame.

import { deedOf, drawActs } from "/static/acts.js";
import { Address } from "/static/address.js";
import { plain } from "/static/commands.js";
import { $, element, tell, text } from "/static/dom.js";
import { frameOf } from "/static/frame.js";
import { formatLink, parseLink } from "/static/link.js";
import { drawLogs } from "/static/logs.js";
import { dismiss, notify, share } from "/static/notice.js";
import { drawLamps, drawMajorities, drawSentence, drawSentences, drawStories, isStale } from "/static/panels.js";
import { files, Playback, stories } from "/static/playback.js";
import { Stage } from "/static/stage.js";

const free = { name: "free", title: "Free play", asks: "What happens if you break it?" };
const address = new Address(open);
const stage = new Stage($("stage"), choose);

/** @type {Playback | null} null while a link is opened, and after an error */
let playback = null;
let opened = 0; // links so far
let selected = 0; // a member's ID
let dragging = false; // the slider
let quietAt = ""; // the link of a position at which Next has found no more events

// Navigation.

/** open plays what the URL names. */
async function open() {
	const mine = ++opened;
	playback = null;
	selected = 0;
	quietAt = "";
	dismiss();
	try {
		const next = await Playback.open(location.hash);
		if (mine !== opened) return; // the user has navigated again in the meantime
		playback = next;
		const { story, calm } = next.film.run.scenario ?? {};
		markStory(story?.name ?? (calm ? free.name : ""));
		window.scrollTo(0, 0); // the form for failed runs is at the bottom
	} catch (e) {
		if (mine === opened) fail(e);
	}
}

/**
 * go opens a run as a new entry of the browser's history.
 * @param {Record<string, string>} source
 */
function go(source) {
	address.push(playback?.permalink, formatLink({ source, actions: [] }));
	open();
}

const goToStory = ({ name }) => go(name === free.name ? { members: "5", seed: "1" } : { story: name });

/** openFile plays a trace. If the URL is a link into that file, it goes to the link's position. */
async function openFile() {
	const [file] = $("file").files;
	if (!file) return;
	files.set(file.name, await file.text());
	$("file").value = ""; // or choosing the same file again would cause no event
	const isAwaited = !playback && new URLSearchParams(location.hash.slice(1)).get("file") === file.name;
	if (isAwaited) open();
	else go({ file: file.name });
}

/**
 * fail shows an error in place of the run. The previous picture would not be that of the URL.
 * @param {Error} error
 */
function fail(error) {
	playback = null;
	$("screen").classList.add("failed");
	markStory("");
	text($("asks"), "");
	drawCaption({ text: error.message, wrong: true });
	tell(error.message);
	window.scrollTo(0, 0);
}

/** @param {string} name */
function markStory(name) {
	for (const button of $("stories").querySelectorAll("button")) {
		button.setAttribute("aria-current", button.dataset.name === name);
		if (button.dataset.name === name) button.scrollIntoView({ block: "nearest", inline: "center" });
	}
}

// The user's actions.

/**
 * control wraps a handler that needs a run. It draws at once, or a second click could act on an outdated picture.
 * @param {(...args: any[]) => void} handler
 */
function control(handler) {
	return (...args) => {
		if (!playback) return;
		dismiss();
		try {
			handler(...args);
			draw();
		} catch (e) {
			fail(e);
		}
	};
}

const act = control((deed) => {
	const before = playback.permalink;
	const { rejected, dropped } = playback.act(deed);
	if (rejected) return notify(rejected, { wrong: true });
	address.push(before, playback.link);
	if (dropped === 0) return;
	const later = dropped === 1 ? "1 later action" : `${dropped} later actions`;
	notify(`The run continues from here, without ${later}. Your browser's Back button undoes this.`);
});

/** choose handles a click on a member, a link or a message. */
function choose(kind, thing) {
	if (kind === "member") selected = selected === thing.id ? 0 : thing.id;
	else if (playback?.film.run.scenario) act(deedOf(kind, thing));
}

const toggle = control(() => playback.toggle());
const back = control(() => playback.back());
const turn = control((by) => playback.turn(by));
const slide = control((value) => playback.slide(value));
const step = control(() => {
	if (!playback.step()) quietAt = playback.link;
});

const shareMoment = control(() => {
	playback.playing = false; // so that the screen is what the link shows
	const { source } = parseLink(playback.link);
	let caveat = "";
	if ("file" in source) caveat = `Send the file ${source.file} with it.`;
	else if ("recording" in source) caveat = "It works while balsa replay --page runs.";
	share(new URL(playback.link, location.href).href, caveat);
});

// Drawing.

function draw() {
	const frame = frameOf(playback.film, playback.hasTask);
	const quiet = { text: "Nothing more happens by itself. Write a command, or inject a fault.", wrong: false };
	const caption = quietAt === playback.link ? quiet : frame.caption;
	$("screen").classList.remove("failed");
	text($("asks"), frame.heading);
	drawCaption(caption);
	drawSentence($("task"), frame.task);
	$("task").hidden = !frame.task;
	text($("clock"), frame.clock);
	drawActs($("acts"), frame, selected, act);
	drawLogs($("logs").querySelector("table"), frame.logs);
	drawSentences($("rules").querySelector("ol"), frame.events);
	drawLamps($("lamps"), frame.failed);
	drawMajorities($("majorities"), frame.majorities);
	$("lamps").hidden = $("lettered").hidden = frame.recorded; // one member cannot show what holds of all
	drawControls();
	stage.draw(frame, selected); // last, because it fills the space that the rest leaves
	announce(caption.text, frame.events[0]?.text);
	if (!dragging) address.update(playback.link);
}

function drawCaption(caption) {
	drawSentence($("say"), caption.text);
	$("say").classList.toggle("wrong", caption.wrong);
}

function drawControls() {
	const { film, scale, story, reading, value } = playback;
	$("picture").ariaBusy = playback.isSeeking;
	text($("play"), playback.playing ? "Pause" : "Play");
	$("back").disabled = film.position.count === 1;
	$("reading").style.width = reading ? `${100 * (1 - reading.left / reading.whole)}%` : "0";
	if (isStale($("ticks"), scale.captions)) {
		$("ticks").replaceChildren(...Array.from({ length: scale.captions }, () => element("span")));
	}
	$("past").max = scale.max;
	if (!dragging) $("past").value = value;
	$("track").style.setProperty("--played", Math.min(1, value / scale.max || 0));
	$("captions").hidden = !story;
	$("length").hidden = Boolean(story) || !film.isComplete;
	text($("count"), `${film.caption + 1} of ${scale.captions}`);
	text($("length"), `${(film.end / 1000).toFixed(1)} s in total`);
	$("past").ariaValueText = story ? `caption ${$("count").textContent}` : `${Math.round(film.now / 1000)} seconds`;
	$("before").disabled = film.caption === 0;
	$("after").disabled = film.caption === scale.max;
	$("onward").hidden = !story || film.caption < scale.max;
	text($("onward"), story === stories.at(-1) ? `${free.title} ›` : "Next story ›");
}

let announced = { caption: "", event: "", at: -Infinity };

/** announce tells screen readers of a new caption, and of each event while the user steps. */
function announce(caption, event = "") {
	const at = performance.now();
	if (playback.playing && at < announced.at + 1500) return; // or no sentence would be read to its end
	if (caption !== announced.caption) tell(plain(caption));
	else if (event !== announced.event && !playback.playing) tell(plain(event));
	else return;
	announced = { caption, event, at };
}

let lastFrame = performance.now();

/** @param {number} at */
function animate(at) {
	requestAnimationFrame(animate);
	const ms = Math.min(100, Math.max(0, at - lastFrame));
	lastFrame = at;
	if (!playback) return;
	const speed = Number($("speed").value);
	const deadline = performance.now() + (playback.isSeeking || speed > 3 ? 40 : 10);
	try {
		playback.advance(ms, speed, () => performance.now() < deadline);
		draw();
	} catch (e) {
		fail(e);
	}
}

// The controls.

$("play").addEventListener("click", toggle);
$("step").addEventListener("click", step);
$("back").addEventListener("click", back);
$("share").addEventListener("click", shareMoment);
$("before").addEventListener("click", () => turn(-1));
$("after").addEventListener("click", () => turn(1));
$("onward").addEventListener("click", () => goToStory(stories[stories.indexOf(playback?.story) + 1] ?? free));
$("past").addEventListener("input", () => slide(Number($("past").value)));
$("past").addEventListener("pointerdown", () => (dragging = true));
for (const name of ["pointerup", "pointercancel"]) window.addEventListener(name, () => (dragging = false));
$("past").addEventListener("keydown", (event) => {
	// The browser's own step, a hundredth of the scale, would snap back to the caption.
	const by = { ArrowLeft: -1, ArrowDown: -1, ArrowRight: 1, ArrowUp: 1 }[event.key];
	if (!playback?.story || !by) return;
	event.preventDefault();
	turn(by);
});
$("open").addEventListener("submit", (event) => {
	event.preventDefault();
	go({ replay: $("printed").value });
});
$("file").addEventListener("change", () => openFile().catch(fail));
document.addEventListener("keydown", (event) => {
	const isModified = event.ctrlKey || event.metaKey || event.altKey;
	if (!playback || isModified || event.target.closest("input, select, textarea")) return;
	const keys = {
		ArrowLeft: back,
		ArrowRight: step,
		" ": event.target.closest("button, summary, [role=button]") ? null : toggle,
	};
	if (!keys[event.key]) return;
	event.preventDefault();
	keys[event.key]();
});

drawStories($("stories"), [...stories, free], goToStory);
open();
requestAnimationFrame(animate);
