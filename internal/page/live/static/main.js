// The page of a cluster: main.js asks the server again and again, and others draw what it says.

import { followAccess } from "/live/access.js";
import { Refusal, call, members, signIn, signedInUser } from "/live/calls.js";
import { Cluster } from "/live/cluster.js";
import { $, text } from "/static/dom.js";
import { drawFindings, drawHealth, drawVerdict } from "/live/health.js";
import { drawCluster, drawFound, drawLost } from "/live/members.js";
import { drawSafeguards } from "/live/safeguards.js";
import { restart, restartReason } from "/live/session.js";
import { refreshTab, startTabs } from "/live/tabs.js";

const pause = 1000; // between two questions, in milliseconds
const cluster = new Cluster();
let answered = 0; // when the last answer came
let diagnosis; // the latest one
let diagnosisDue = 0;
let hasAccess = false; // the latest request for the members has succeeded
let outage = null; // the diagnosis that is shown without access
let signedIn = () => {}; // ends the wait of askWho

const sleep = (ms) => new Promise((done) => setTimeout(done, ms));

// seen waits until somebody can see the page. Others cost the cluster nothing.
const seen = () =>
	document.hidden && new Promise((done) => document.addEventListener("visibilitychange", done, { once: true }));

async function follow() {
	for (; ; await sleep(pause)) {
		await seen();
		if (await look()) await refreshTab(cluster.asked, cluster.members);
	}
}

// look asks how the cluster is, and reports whether it was told.
async function look() {
	try {
		const { states, authState } = await members();
		answered = performance.now();
		cluster.add(states, answered);
		await followAccess(authState);
		$("sign-out").hidden = !signedInUser();
		[hasAccess, outage] = [true, null];
		showMain(true);
		drawFound();
		drawCluster(cluster, diagnosis);
		if (performance.now() >= diagnosisDue) diagnose();
		return true;
	} catch (e) {
		hasAccess = false;
		// The next user of the page must not find what it has read so far.
		if ((e.who || e.link) && answered) await restart({ reason: signedInUser() && "Your session has ended." });
		if (e.who) {
			await askWho();
			return look();
		}
		if (!(e instanceof Refusal) && !(e instanceof TypeError) && !(e instanceof DOMException)) console.error(e);
		if (e.link) askLink();
		else if (!outage) drawLost(cluster, performance.now() - answered, e instanceof Refusal ? e.message : "");
		return false;
	}
}

// diagnose runs beside the polling of the members, because it waits longer for one that is unreachable.
async function diagnose() {
	const requested = performance.now();
	diagnosisDue = Infinity;
	const result = await call("balsa/diagnosis").catch((e) => e);
	diagnosisDue = requested + 1.5 * pause;
	// look has reported a lost connection or a missing sign-in, and that verdict must stay.
	if (document.querySelector("main").hidden || $("overview").classList.contains("old")) return;
	if (result instanceof Error) return drawVerdict(`The diagnosis failed: ${result.message}.`, "warning");
	diagnosis = result;
	drawHealth(diagnosis, cluster.asked?.name ?? "a removed member");
	drawCluster(cluster, diagnosis);
	drawSafeguards(diagnosis);
}

// followOutage shows what a member without a quorum tells anyone. It runs beside look, because such a member takes
// seconds to reject a call.
async function followOutage() {
	for (await sleep(pause); ; await sleep(2 * pause)) {
		await seen();
		if (hasAccess) continue;
		const result = await call("balsa/outage").catch((e) => e);
		if (hasAccess) continue;
		outage = result.healthy === false ? result : null;
		if (outage || !$("login").hidden) drawWithoutAccess();
		else if (document.querySelector("main").hidden) drawFindings([]);
		// Otherwise the loss of this member would look like the end of the outage.
		const isLost = result instanceof Error && !(result instanceof Refusal);
		if (isLost && !$("login").hidden) drawVerdict("The server of this page is not responding.", "critical");
	}
}

function drawWithoutAccess() {
	document.querySelector("main").hidden = true;
	drawFound();
	drawFindings(outage?.findings ?? []);
	drawVerdict(outage?.summary ?? "Please sign in.", outage ? "critical" : "");
	const states = outage?.members.map((m) => `${m.name}: ${m.state}`).join(" · ");
	const why = $("login").hidden ? "" : " Details are hidden: signing in needs a quorum and intact data.";
	text($("facts"), outage ? `${states}.${why}` : "");
}

// showMain shows the cluster, or the place to sign in.
function showMain(yes) {
	$("login").hidden = yes;
	document.querySelector("main").hidden = !yes;
}

// askWho waits for a user. No call that needs one is made meanwhile: each would be a rejection in the audit log.
function askWho() {
	text($("why-login"), restartReason || "This cluster has authentication enabled.");
	showMain(false);
	drawWithoutAccess();
	$("sign-out").hidden = true;
	$("user").focus({ preventScroll: true });
	return new Promise((done) => (signedIn = done));
}

function askLink() {
	drawVerdict("This page needs its whole link.", "");
	text($("facts"), "balsa dev --tls prints a new one at each start. It is also in its directory, in certs/page.txt.");
	$("login").hidden = document.querySelector("main").hidden = true;
}

$("login").addEventListener("submit", async (event) => {
	event.preventDefault();
	try {
		await signIn($("user").value, $("password").value);
	} catch (e) {
		if (!e.link && !/authentication is not enabled/.test(e.message)) {
			text($("why-login"), `Sign-in failed: ${e.message}.`);
			$("password").select();
			return;
		}
	}
	$("password").value = "";
	showMain(true);
	signedIn();
});

$("sign-out").addEventListener("click", () => restart());

const { edit } = await (await fetch("/live/may")).json();
startTabs({ edit });
follow();
followOutage();
