// The console's tabs. The route selects one, and only that one is drawn.

import * as clients from "/live/clients.js";
import * as keys from "/live/keys.js";
import * as leases from "/live/leases.js";
import { tabNames } from "/live/links.js";
import { navigate } from "/live/navigation.js";
import * as overview from "/live/overview.js";
import { state } from "/live/state.js";
import * as users from "/live/users.js";
import { $ } from "/static/dom.js";

/**
 * @typedef {object} Tab
 * @property {(section: HTMLElement) => void} start Called once, before the first draw.
 * @property {() => void} draw
 */

/** @type {Record<string, Tab>} */
const tabs = { overview, clients, keys, leases, users };

/** @type {Set<string>} */
const started = new Set();
/** @type {Map<string, string>} The last fragment of each tab, which is restored on return. */
const fragments = new Map();

export function startTabs() {
	for (const name of tabNames) $(`tab-${name}`).addEventListener("click", () => open(name));
	$("tabs").addEventListener("keydown", onKey);
}

export function drawTabs() {
	const { tab, hash } = state.route;
	fragments.set(tab, hash);
	for (const name of tabNames) {
		$(name).hidden = name !== tab;
		$(`tab-${name}`).setAttribute("aria-selected", String(name === tab));
		$(`tab-${name}`).tabIndex = name === tab ? 0 : -1;
	}
	if (!state.respondedAt) return;
	if (!started.has(tab)) tabs[tab].start($(tab));
	started.add(tab);
	tabs[tab].draw();
}

/** @param {string} name */
function open(name) {
	if (name === state.route.tab) return;
	navigate((name === "keys" && state.draft?.hash) || fragments.get(name) || `#tab=${name}`);
}

/** @param {KeyboardEvent} event */
function onKey(event) {
	const at = tabNames.indexOf(state.route.tab);
	const to = { ArrowLeft: at - 1, ArrowRight: at + 1, Home: 0, End: -1 }[event.key];
	if (to === undefined || event.altKey || event.metaKey) return;
	event.preventDefault();
	const name = tabNames.at(to % tabNames.length);
	$(`tab-${name}`).focus();
	open(name);
}
