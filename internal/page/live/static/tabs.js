// The console's tabs. The URL fragment selects one, as in #tab=leases, and each is a module that loads on first use.

import { $ } from "/static/dom.js";

/**
 * @typedef {object} Tab
 * @property {(section: HTMLElement, options: {edit: boolean}) => unknown} start Called once, when first shown.
 * @property {(asked: object, members: object[]) => unknown} refresh Awaited about once per second while it is visible.
 */

const names = ["overview", "clients", "keys", "leases", "users"];

/** @type {Map<string, Promise<Tab | null>>} */
const started = new Map();
/** @type {Map<string, string>} The last fragment of each tab, which is restored on return. */
const fragments = new Map();

let options = { edit: false };
let current = "";
/** @type {object | undefined} The serving member. It is undefined until the user has access. */
let serving;

/** @param {{edit: boolean}} given What the server allows. */
export function startTabs(given) {
	options = given;
	for (const name of names) $(`tab-${name}`).addEventListener("click", () => open(name));
	$("tabs").addEventListener("keydown", onKey);
	addEventListener("hashchange", route);
	route();
}

/**
 * Refreshes the visible tab, and starts it if necessary.
 * @param {object} asked The serving member's entry in /v3/balsa/members.
 * @param {object[]} members All entries.
 */
export async function refreshTab(asked, members) {
	serving = asked;
	try {
		await (await load(current))?.refresh(asked, members);
	} catch (error) {
		console.error(error); // a failing tab must not stop the polling
	}
}

/** @param {string} name */
function open(name) {
	location.hash = fragments.get(name) ?? `tab=${name}`;
}

function route() {
	const params = new URLSearchParams(location.hash.slice(1));
	// A link to a key or a prefix need not name the tab.
	const implied = params.has("key") || params.has("in") ? "keys" : "overview";
	current = names.find((name) => name === params.get("tab")) ?? implied;
	if (!params.has("secret")) fragments.set(current, location.hash || `tab=${current}`);
	for (const name of names) {
		$(name).hidden = name !== current;
		$(`tab-${name}`).setAttribute("aria-selected", String(name === current));
		$(`tab-${name}`).tabIndex = name === current ? 0 : -1;
	}
	if (serving) load(current);
}

/** @param {string} name */
function load(name) {
	if (!started.has(name)) started.set(name, start(name));
	return started.get(name);
}

/**
 * @param {string} name
 * @returns {Promise<Tab | null>}
 */
async function start(name) {
	const tab = await import(`/live/${name}.js`).catch(() => null);
	if (!tab?.start) return null;
	await tab.start($(name), options);
	return tab;
}

/** @param {KeyboardEvent} event */
function onKey(event) {
	const at = names.indexOf(current);
	const to = { ArrowLeft: at - 1, ArrowRight: at + 1, Home: 0, End: -1 }[event.key];
	if (to === undefined || event.altKey || event.metaKey) return;
	event.preventDefault();
	const name = names.at(to % names.length);
	$(`tab-${name}`).focus();
	open(name);
}
