// The Users tab: whether authentication is on, the users with their roles, and the roles with their permissions.

import { permissionsOf, rolesOf, unbounded } from "/live/access.js";
import { after, encode, same, successor } from "/live/bytes.js";
import { call } from "/live/calls.js";
import { keyLink, placeLink } from "/live/links.js";
import { mapConcurrently, query } from "/live/query.js";
import { setState, state } from "/live/state.js";
import { Pager, failure, keyLabel, plural, update } from "/live/widgets.js";
import { $, element, text } from "/static/dom.js";

/** @typedef {import("./access.js").Permission} Permission */

const rowsMax = 50; // per page of each table
const itemsMax = 200; // roles of a user and permissions of a role; the rest is only counted
const accessNames = { READ: "read", WRITE: "write", READWRITE: "read, write" };

const userPager = new Pager(rowsMax, setState);
const rolePager = new Pager(rowsMax, setState);

/** @param {HTMLElement} section */
export function start(section) {
	const input = () => {
		userPager.reset();
		rolePager.reset();
		setState();
	};
	const filter = element("input", { id: "user-filter", type: "search", spellcheck: "false", input });
	section.append(
		element("h2", { id: "auth-state" }),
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
}

export function draw() {
	const lists = query("users", null, loadNames, { version: state.authState });
	const { enabled, admin, users = [], roles = [] } = lists.value ?? {};
	if (lists.value) drawState(enabled, admin);
	else text($("auth-state"), lists.error ? "" : "Loading …");
	$("auth-note").hidden = !lists.value;
	$("user-filter").closest(".filters").hidden = !admin || !(users.length + roles.length);
	const tables = [
		drawTable("user", users, userPager, rolesOf, userRow),
		drawTable("role", roles, rolePager, permissionsOf, roleRow),
	];
	for (const noun of ["user", "role"]) $(`${noun}-count`).hidden = !lists.value;
	if (!admin) text($("user-count"), "Your user");
	if (!admin) text($("role-count"), "Your roles");
	text($("auth-error"), [lists, ...tables].map((q) => failure(q, "read users and roles")).find(Boolean) ?? "");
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

async function loadNames() {
	const { enabled = false } = await call("auth/status");
	// Any user may read its own roles, so this finds out without a rejected request whether the lists are allowed.
	const myRoles = enabled ? await rolesOf(state.user) : [];
	const admin = !enabled || myRoles.includes("root");
	const [{ users = [] }, { roles = [] }] = admin
		? await Promise.all([call("auth/user/list"), call("auth/role/list")])
		: [{ users: [state.user] }, { roles: myRoles }];
	return { enabled, admin, users, roles };
}

/**
 * @template T
 * @param {string} noun
 * @param {string[]} names
 * @param {Pager} pager
 * @param {(name: string) => Promise<T>} read
 * @param {(name: string, details: T) => HTMLElement} row
 */
function drawTable(noun, names, pager, read, row) {
	const part = $("user-filter").value.trim().toLowerCase();
	const matches = names.filter((name) => name.toLowerCase().includes(part));
	const page = pager.slice(matches);
	const details = query(`${noun} rows`, page, ({ signal }) => mapConcurrently(page, signal, read), {
		version: state.authState,
	});
	text($(`${noun}-count`), (part ? `${matches.length} of ` : "") + plural(names.length, noun));
	update($(`${noun}-rows`), ...(details.value ?? []).map((value, i) => row(page[i], value)));
	return details;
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
const displayName = (name) => keyLabel(encode(name));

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
	const you = user === state.user ? element("small", {}, " (you)") : null;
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
	const code = (key) => element("code", {}, keyLabel(key));
	const link = (href) => element("a", { href }, code(from));
	if (unbounded(end)) return !from.length || unbounded(from) ? ["all keys"] : ["keys from ", code(from)];
	if (same(end, successor(from))) return ["key ", link(keyLink(from))];
	if (same(end, after(from))) return ["prefix ", link(placeLink({ prefix: from }))];
	return ["keys from ", code(from), " up to but excluding ", code(end)];
}
