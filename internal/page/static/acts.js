// What the user can do: the buttons beneath the picture, and a click on a link or a message.

import { element } from "/static/dom.js";
import { isStale } from "/static/panels.js";

/** @typedef {import("/static/frame.js").Frame} Frame */

/**
 * A button. One that is rare is hidden until the user presses More.
 * @typedef {{label: string, deed: string, title: string, rare?: boolean}} Offer
 */

/**
 * offersOf returns the buttons for the selected member, or for the cluster if none is selected.
 * @param {Frame} frame
 * @param {number} selected
 * @returns {Offer[]}
 */
export function offersOf(frame, selected) {
	if (frame.whyNoActions) return [];
	const member = frame.members.find((m) => m.id === selected);
	return member ? offersForMember(member) : offersForCluster(frame);
}

/**
 * deedOf returns the action of a click on a link or a message.
 * @param {"link" | "message"} kind
 * @param {object} thing
 * @returns {string}
 */
export const deedOf = (kind, thing) =>
	kind === "message" ? `lose.${thing.id}` : `${thing.cut ? "mend" : "cut"}.n${thing.a}/n${thing.b}`;

/** @param {Frame} frame */
function offersForCluster({ leader, members, spare }) {
	const to = leader ?? members.find((m) => m.up)?.id;
	if (!to) return [];
	const add = (id) => ({ label: `Add n${id}`, deed: `add.n${id}`, title: "a server becomes a member" });
	const write = { label: "Write a command", deed: `write.n${to}`, title: `a client asks n${to}` };
	return leader ? [write, ...spare.map(add)] : [write];
}

function offersForMember(m) {
	const offer = (label, name, title) => ({ label, deed: `${name}.n${m.id}`, title });
	const links = m.isIsolated
		? offer("Reconnect", "join", "all its links are restored")
		: offer("Isolate", "isolate", "it is partitioned from all other members");
	const wipe = offer("Wipe disk", "wipe", "it starts with an empty disk");
	const membership = m.isMember
		? offer("Remove", "remove", "it is removed from the cluster")
		: offer("Add", "add", "it becomes a member, with an empty disk");
	if (!m.up) return [offer("Start", "start", "its process restarts from its disk"), links, wipe, membership];
	const rare = [
		offer("Cut power", "power", "unsynced writes are lost"),
		!m.stalled && offer("Stall disk", "stall", "its disk stops responding"),
		offer("Peek", "peek", "a client reads its local value, which may be stale"),
		offer("Make leader", "lead", "the leader transfers leadership to it"),
		wipe,
		membership,
	];
	return [
		offer("Kill", "kill", "its process is killed; its disk keeps all writes"),
		m.paused ? offer("Resume", "resume", "its process resumes") : offer("Pause", "pause", "its process is paused"),
		links,
		offer("Write", "write", "a client asks it to write"),
		offer("Read", "read", "a client asks it for a linearizable read"),
		m.stalled && offer("Free disk", "unstall", "its disk responds again"),
		...rare.map((each) => each && { ...each, rare: true }),
	].filter(Boolean);
}

let showsRare = false;

/**
 * drawActs shows the buttons, or says why there are none.
 * @param {HTMLElement} bar
 * @param {Frame} frame
 * @param {number} selected
 * @param {(deed: string) => void} act
 */
export function drawActs(bar, frame, selected, act) {
	const offers = offersOf(frame, selected);
	const name = !frame.whyNoActions && frame.members.some((m) => m.id === selected) ? `n${selected}` : "";
	const hint = offers.length > 0 ? "Or select a member or a link." : "Select a member or a link in the picture.";
	if (!isStale(bar, [offers, name, frame.whyNoActions, showsRare])) return;

	const buttons = offers
		.filter(({ rare }) => showsRare || !rare)
		.map(({ label, deed, title }) => element("button", { title, click: () => act(deed) }, label));
	if (offers.some(({ rare }) => rare)) {
		const click = () => {
			showsRare = !showsRare;
			drawActs(bar, frame, selected, act);
			bar.querySelector("[aria-expanded]").focus();
		};
		const attributes = { title: "more actions", "aria-expanded": String(showsRare), click };
		buttons.push(element("button", attributes, showsRare ? "Less" : "More"));
	}
	const focused = bar.contains(document.activeElement) ? document.activeElement.textContent : "";
	if (name) bar.replaceChildren(element("strong", {}, name), ...buttons);
	else bar.replaceChildren(...buttons, element("p", {}, frame.whyNoActions || hint));
	buttons.find((button) => button.textContent === focused)?.focus();
}
