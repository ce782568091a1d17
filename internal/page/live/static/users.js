// The Users tab: whether authentication is on, the users with their roles, and the roles with their permissions.

import { permissionsOf, rolesOf, unbounded } from "/live/access.js";
import { after, encode, same, show, successor } from "/live/bytes.js";
import { call, signedInUser } from "/live/calls.js";
import { keyLink, placeLink } from "/live/links.js";
import { Poller, mapConcurrently } from "/live/poller.js";
import { Pager, plural, truncate, update } from "/live/widgets.js";
import { $, element, text } from "/static/dom.js";

/** @typedef {import("./access.js").Permission} Permission */

const rowsMax = 50; // per page of each table
const itemsMax = 200; // roles of a user and permissions of a role; the rest is only counted
const accessNames = { READ: "read", WRITE: "write", READWRITE: "read, write" };

const poller = new Poller(2000, load);
const userPager = new Pager(rowsMax, () => poller.restart());
const rolePager = new Pager(rowsMax, () => poller.restart());

/** What the tables show. They are read again only if this changes. */
let shownState = "";

/** @param {HTMLElement} section */
export function start(section) {
	const input = () => {
		userPager.reset();
		rolePager.reset();
		poller.restart();
	};
	const filter = element("input", { id: "user-filter", type: "search", spellcheck: "false", input });
	section.append(
		element("h2", { id: "auth-state" }, "Loading …"),
		element("p", { id: "auth-note" }),
		element("p", { id: "auth-error", class: "wrong", role: "alert" }),
		element("div", { class: "filters", role: "search" }, element("label", {}, "Name contains", filter)),
		element(
			"div",
			{ class: "panes" },
			table("user", ["User", "Roles"], userPager),
			table("role", ["Role", "Permissions"], rolePager),
		),
	);
	poller.restart();
}

export function refresh() {
	poller.poll();
}

/**
 * @param {string} noun
 * @param {string[]} headings
 * @param {Pager} pager
 */
function table(noun, headings, pager) {
	const head = element("tr", {}, ...headings.map((name) => element("th", { scope: "col" }, name)));
	return element(
		"div",
		{},
		element("p", { id: `${noun}-count`, class: "tally" }),
		element("table", { class: "records" }, element("thead", {}, head), element("tbody", { id: `${noun}-rows` })),
		pager.element,
	);
}

/**
 * @param {AbortSignal} signal
 * @param {boolean} restarted
 */
async function load(signal, restarted) {
	if (restarted) shownState = "";
	try {
		const { enabled = false, authRevision } = await call("auth/status");
		const state = JSON.stringify([enabled, authRevision, signedInUser()]);
		if (state !== shownState) await loadTables(enabled, signal);
		signal.throwIfAborted();
		shownState = state;
		text($("auth-error"), "");
	} catch (error) {
		if (!signal.aborted) text($("auth-error"), `Failed to read users and roles: ${error.message}.`);
	}
}

/**
 * @param {boolean} enabled
 * @param {AbortSignal} signal
 */
async function loadTables(enabled, signal) {
	const me = signedInUser();
	// Any user may read its own roles, so this finds out without a rejected request whether the lists are allowed.
	const myRoles = enabled ? await rolesOf(me) : [];
	const admin = !enabled || myRoles.includes("root");
	const [{ users = [] }, { roles = [] }] = admin
		? await Promise.all([call("auth/user/list"), call("auth/role/list")])
		: [{ users: [me] }, { roles: myRoles }];
	signal.throwIfAborted();
	const matching = (names) => names.filter((name) => name.includes($("user-filter").value.trim()));
	const userRows = await mapConcurrently(userPager.slice(matching(users)), signal, async (user) =>
		userRow(user, await rolesOf(user)),
	);
	const roleRows = await mapConcurrently(rolePager.slice(matching(roles)), signal, async (role) =>
		roleRow(role, await permissionsOf(role)),
	);
	signal.throwIfAborted();
	drawState(enabled, admin);
	const count = (names, noun) =>
		(matching(names).length < names.length ? `${matching(names).length} of ` : "") + plural(names.length, noun);
	text($("user-count"), admin ? count(users, "user") : "Your user");
	text($("role-count"), admin ? count(roles, "role") : "Your roles");
	update($("user-rows"), ...userRows);
	update($("role-rows"), ...roleRows);
	$("user-filter").closest(".filters").hidden = !admin || !(users.length + roles.length);
}

/**
 * @param {boolean} enabled
 * @param {boolean} admin
 */
function drawState(enabled, admin) {
	const code = (command) => element("code", {}, command);
	text($("auth-state"), `Authentication is ${enabled ? "on" : "off"}`);
	$("auth-state").classList.toggle("caution", !enabled);
	let note = ["You may not list other users and roles: that needs the ", code("root"), " role."];
	if (admin) note = ["To change users and roles, use ", code("balsa user"), " and ", code("balsa role"), "."];
	if (!enabled) {
		note = ["Any client that can connect may read and write all keys. To enforce roles, run "];
		note.push(code("balsa user add root"), " and ", code("balsa auth enable"), ".");
	}
	update($("auth-note"), ...note);
}

/** @param {string} name */
const displayName = (name) => truncate(show(encode(name)));

/**
 * @template T
 * @param {string} style
 * @param {T[]} items
 * @param {(item: T) => (Node | string)[]} content
 */
function itemList(style, items, content) {
	if (!items.length) return element("small", {}, "none");
	const shown = items.slice(0, itemsMax).map((item) => element("li", {}, ...content(item)));
	if (items.length > itemsMax) shown.push(element("li", {}, `and ${items.length - itemsMax} more`));
	return element("ul", { class: style }, ...shown);
}

/**
 * @param {string} user
 * @param {string[]} roles
 */
function userRow(user, roles) {
	const you = user === signedInUser() ? element("small", {}, " (you)") : null;
	const chips = itemList("chips", roles, (role) => [displayName(role)]);
	return element("tr", {}, element("th", { scope: "row" }, displayName(user), you), element("td", {}, chips));
}

/**
 * @param {string} role
 * @param {Permission[]} permissions
 */
function roleRow(role, permissions) {
	const list = itemList("permissions", permissions, (p) => [
		element("b", {}, accessNames[p.type]),
		element("span", {}, ...scope(p), role === "root" ? " and cluster administration" : null),
	]);
	return element("tr", {}, element("th", { scope: "row" }, displayName(role)), element("td", {}, list));
}

/**
 * Describes the keys of a permission.
 * @param {Permission} permission
 */
function scope({ from, end }) {
	const code = (key) => element("code", {}, truncate(show(key)));
	const link = (href) => element("a", { href }, code(from));
	if (unbounded(end)) return !from.length || unbounded(from) ? ["all keys"] : ["keys from ", code(from)];
	if (same(end, successor(from))) return ["key ", link(keyLink(from))];
	if (same(end, after(from))) return ["prefix ", link(placeLink({ prefix: from }))];
	return ["keys from ", code(from), " up to but excluding ", code(end)];
}
