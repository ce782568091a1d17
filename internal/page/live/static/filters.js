// The fields that select the listed keys: a prefix, and a part of the name. Text is read as it is typed, unless the
// user selects escapes, or the route has bytes that only escapes can show.

import { encode, parse, same, show } from "/live/bytes.js";
import { placeLink } from "/live/links.js";
import { navigate } from "/live/navigation.js";
import { reload } from "/live/query.js";
import { setState, state } from "/live/state.js";
import { toTyped } from "/live/typed.js";
import { $, element } from "/static/dom.js";

const typingMs = 250;

/** @type {{timer: number, from: string} | null} Text that is not in the route yet, and the filter that it replaces. */
let typing = null;

export const isTyping = () => typing !== null;

/** @param {() => void} enterList Moves the focus to the list. */
export function filters(enterList) {
	const input = () => {
		clearTimeout(typing?.timer);
		typing = { timer: setTimeout(apply, typingMs), from: routeFilter() };
		setState();
	};
	const keydown = (event) => {
		if (event.key === "Enter" && typing) apply();
		else if (event.key === "Enter") reload("keys");
		if (event.key !== "ArrowDown") return;
		event.preventDefault();
		enterList();
	};
	const common = { autocomplete: "off", autocapitalize: "off", spellcheck: "false", input };
	const field = (label, attributes) => element("label", {}, label, element("input", { ...common, ...attributes }));
	const escapes = element("input", { id: "escapes", type: "checkbox", input: apply });
	return [
		element(
			"div",
			{ class: "filters", role: "search", keydown },
			field("Prefix", { id: "prefix" }),
			field("Key contains", { id: "part", type: "search", placeholder: "Press / to search" }),
		),
		element("label", { id: "escapes-choice" }, escapes, "Read backslashes as escapes, such as \\n and \\xff"),
	];
}

/** Makes the fields show the route, unless the user is typing. */
export function drawFilters() {
	if (typing && typing.from !== routeFilter()) stopTyping(); // a click or Back is newer than the text
	const { prefix, search } = state.route.place;
	const wanted = { prefix, part: parse(search) };
	const fields = Object.entries(wanted);
	if (!typing && fields.some(([id, bytes]) => !same(typed(id), bytes))) {
		$("escapes").checked = fields.some(([, bytes]) => toTyped(bytes, "key").encoding === "escapes");
		for (const [id, bytes] of fields) $(id).value = $("escapes").checked ? show(bytes) : toTyped(bytes, "key").text;
	}
	$("escapes-choice").hidden = !fields.some(([id]) => $(id).value.includes("\\"));
	if ($("escapes-choice").hidden) $("escapes").checked = false;
}

/** @param {string} id */
const typed = (id) => ($("escapes").checked ? parse : encode)($(id).value);

const routeFilter = () => placeLink({ prefix: state.route.place.prefix, search: state.route.place.search });

function stopTyping() {
	clearTimeout(typing?.timer);
	typing = null;
}

function apply() {
	stopTyping();
	setState();
	if (state.route.tab !== "keys") return;
	const place = { ...state.route.place, prefix: typed("prefix"), search: show(typed("part")), from: null };
	navigate(placeLink(place), { replace: true });
}
