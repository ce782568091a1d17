// What people can do: the buttons beneath the picture, for the member that is chosen.

import { isMember, leaderOf, shown } from "/static/cluster.js";
import { element } from "/static/dom.js";

let drawn = "";
let more = false;

// drawActs shows buttons that call act with a deed, or says why there are none.
export function drawActs(bar, c, selected, whyNot, act) {
	const m = c.members[selected];
	const now = JSON.stringify([
		selected,
		whyNot,
		more,
		m && [m.up, m.paused, m.stalled, m.role, isAlone(c, selected), isMember(c, selected)],
		leaderOf(c)?.id,
		spare(c),
	]);
	if (now === drawn) return;
	drawn = now;
	const focused = bar.contains(document.activeElement) ? document.activeElement.textContent : "";
	if (whyNot) bar.replaceChildren(paragraph(whyNot));
	else bar.replaceChildren(...(m ? ofMember(c, m, act, bar) : ofCluster(c, act)));
	if (focused) [...bar.querySelectorAll("button")].find((b) => b.textContent === focused)?.focus();
}

const spare = (c) => Object.values(c.members).find((m) => !shown(c).includes(m))?.id;
const isAlone = (c, id) => shown(c).every((m) => m.id === id || c.cut.some((l) => l.from === id && l.to === m.id));

const paragraph = (words) => element("p", {}, words);
const button = (words, title, click) => element("button", { title, click }, words);

function ofCluster(c, act) {
	const to = leaderOf(c) ?? Object.values(c.members).find((m) => m.up);
	const buttons = [];
	if (to) buttons.push(button("Write a command", `a client asks n${to.id}`, () => act(`write.n${to.id}`)));
	if (spare(c) && leaderOf(c))
		buttons.push(button(`Add n${spare(c)}`, "a server becomes a member", () => act(`add.n${spare(c)}`)));
	return [
		...buttons,
		paragraph(
			buttons.length
				? "Or select a member or a link."
				: "Select a member, a link or a message in the picture.",
		),
	];
}

function ofMember(c, m, act, bar) {
	const name = element("strong", {}, `n${m.id}`);
	const deed = (words, what, title) => button(words, title, () => act(`${what}.n${m.id}`));
	if (!m.up) {
		return [
			name,
			deed("Start", "start", "its process restarts from its disk"),
			isMember(c, m.id)
				? deed("Remove", "remove", "it is removed from the cluster")
				: deed("Add", "add", "it becomes a member, with an empty disk"),
		];
	}
	const some = [
		name,
		deed("Kill", "kill", "its process is killed; its disk keeps all writes"),
		m.paused ? deed("Resume", "resume", "its process resumes") : deed("Pause", "pause", "its process is paused"),
		isAlone(c, m.id)
			? deed("Reconnect", "join", "all its links are restored")
			: deed("Isolate", "isolate", "it is partitioned from all other members"),
		deed("Write", "write", "a client asks it to write"),
		deed("Read", "read", "a client asks it for a linearizable read"),
	];
	const rest = [
		deed("Cut power", "power", "unsynced writes are lost"),
		m.stalled
			? deed("Free disk", "unstall", "its disk responds again")
			: deed("Stall disk", "stall", "its disk stops responding"),
		deed("Peek", "peek", "a client reads its local value, which may be stale"),
		deed("Make leader", "lead", "the leader transfers leadership to it"),
		deed("Wipe disk", "wipe", "it starts with an empty disk"),
		deed("Remove", "remove", "it is removed from the cluster"),
	];
	const toggle = button(more ? "Less" : "More", "more actions", () => {
		more = !more;
		drawActs(bar, c, m.id, "", act);
		bar.querySelector("[aria-expanded]").focus();
	});
	toggle.setAttribute("aria-expanded", more);
	return more ? [...some, ...rest, toggle] : [...some, toggle];
}
