// Small controls that the tabs share.

import { escapedPieces } from "/live/bytes.js";
import { clock } from "/live/dates.js";
import { element, tell, text } from "/static/dom.js";

/** @param {number} n */
export const number = (n) => n.toLocaleString("en");

/** @type {(n: number, noun: string) => string} */
export const plural = (n, noun) => `${number(n)} ${noun}${n === 1 ? "" : "s"}`;

/** @param {import("./formats.js").Token} token */
export const tokenNode = ([text, style, tag]) => (style || tag ? element(tag ?? "span", { class: style }, text) : text);

/**
 * Shows a key or a name. Escapes are marked, so a backslash of the key itself needs none. A long key keeps both ends,
 * because keys often differ only in the last bytes.
 * @param {Uint8Array} bytes
 * @param {number} [bytesMax]
 */
export function keyLabel(bytes, bytesMax = 300) {
	const label = (tokens) => element("bdi", { class: "label" }, ...tokens.map(tokenNode));
	if (bytes.length <= bytesMax) return label(escapedPieces(bytes));
	const characterStart = (at) => [at, at - 1, at - 2, at - 3].find((i) => (bytes[i] & 0xc0) !== 0x80) ?? at;
	const [from, to] = [bytesMax / 2, bytes.length - bytesMax / 4].map(characterStart);
	const gap = [`… ${plural(to - from, "more byte")} …`, "omitted"];
	return label([...escapedPieces(bytes.subarray(0, from)), gap, ...escapedPieces(bytes.subarray(to))]);
}

/**
 * Describes the error of a query, and the age of what is still shown. It returns "" if there is no error.
 * @param {import("./query.js").Query<unknown>} query
 * @param {string} action Such as "list keys".
 */
export function failure({ error, value, readAt }, action) {
	if (!error) return "";
	return `Failed to ${action}: ${error.message}.${value ? ` What is shown is from ${clock(readAt)}.` : ""}`;
}

/** Reports whether an open key or lease replaces the list instead of standing beside it. See keys.css. */
export const narrow = () => matchMedia("(width < 60rem)").matches;

/**
 * Returns a button that copies text, or null on plain HTTP, where browsers provide no clipboard.
 * @param {string} label
 * @param {() => string} content
 */
export function copyButton(label, content) {
	if (!navigator.clipboard) return null;
	const click = async () => {
		const result = await navigator.clipboard.writeText(content()).then(
			() => "Copied",
			() => "Copy failed",
		);
		text(button, result);
		tell(result);
		setTimeout(() => text(button, label), 1500);
	};
	const button = element("button", { class: "minor", "data-name": label, click }, label);
	return button;
}

/**
 * Returns a definition list without the entries that have no value.
 * @param {[string, Node | string | null | undefined][]} entries
 */
export function properties(entries) {
	const pair = ([name, value]) => (value ? [element("dt", {}, name), element("dd", {}, value)] : []);
	return element("dl", { class: "properties" }, ...entries.flatMap(pair));
}

/**
 * Updates a definition list in place, so that a selection survives. Rows without a value are omitted.
 * @param {HTMLElement} list
 * @param {Record<string, string | undefined>} rows
 */
export function drawRows(list, rows) {
	const filled = Object.entries(rows).filter(([, value]) => value);
	while (list.children.length > filled.length) list.lastChild.remove();
	filled.forEach(([name, value], i) => {
		if (!list.children[i]) list.append(element("div", {}, element("dt"), element("dd")));
		text(list.children[i].firstChild, name);
		text(list.children[i].lastChild, value);
	});
}

/**
 * Replaces the children of an element if they differ, so that a refresh keeps the focus and the selection. It waits for
 * a later refresh while a control is pressed or has its list open: replacing that would lose the click.
 * @param {HTMLElement} target
 * @param {...(Node | string | null)} children
 */
export function update(target, ...children) {
	if (target.querySelector(":is(button:active, a:active, select:open)")) return;
	const fresh = target.cloneNode();
	fresh.append(...children.filter(Boolean));
	if (fresh.isEqualNode(target)) return;
	const focused = target.contains(document.activeElement) ? document.activeElement : null;
	target.replaceChildren(...fresh.childNodes);
	if (!focused) return;
	const name = (e) => e.dataset.name ?? e.textContent;
	const twin = [...target.querySelectorAll(focused.localName)].find((e) => name(e) === name(focused));
	twin?.focus({ preventScroll: true });
}

/** @type {WeakMap<HTMLElement, unknown[]>} */
const drawnFrom = new WeakMap();

/**
 * Replaces the children of an element only if their sources have changed. It is for children that are expensive to
 * make, or that the user changes.
 * @param {HTMLElement} target
 * @param {unknown[]} sources Compared by identity.
 * @param {() => (Node | string | null | false)[]} children
 * @returns {boolean} Whether it has replaced them.
 */
export function drawOnce(target, sources, children) {
	if (drawnFrom.get(target)?.every((source, i) => source === sources[i])) return false;
	drawnFrom.set(target, sources);
	target.replaceChildren(...children().filter(Boolean));
	return true;
}

/** Pager selects one page of an array, and has the buttons to change it. */
export class Pager {
	#first = 0;
	#size;
	#range = element("span", { class: "facts" });
	#previous;
	#next;

	/**
	 * @param {number} size
	 * @param {() => void} onChange
	 */
	constructor(size, onChange) {
		const button = (label, step) => {
			const click = () => {
				this.#first = Math.max(0, this.#first + step);
				onChange();
				// A button that becomes disabled loses the focus.
				const [pressed, other] = step < 0 ? [this.#previous, this.#next] : [this.#next, this.#previous];
				queueMicrotask(() => pressed.disabled && other.focus());
			};
			return element("button", { click }, label);
		};
		this.#size = size;
		this.#previous = button("Previous", -size);
		this.#next = button("Next", size);
		this.element = element("p", { class: "pager", hidden: true }, this.#previous, this.#next, this.#range);
	}

	/** The index of the first item of the current page. */
	get first() {
		return this.#first;
	}

	reset() {
		this.#first = 0;
	}

	/**
	 * @template T
	 * @param {T[]} all
	 * @returns {T[]} The items of the current page.
	 */
	slice(all) {
		const lastPage = Math.max(0, Math.ceil(all.length / this.#size) - 1);
		this.#first = Math.min(this.#first, lastPage * this.#size);
		const end = Math.min(all.length, this.#first + this.#size);
		this.element.hidden = lastPage === 0;
		this.#previous.disabled = this.#first === 0;
		this.#next.disabled = end === all.length;
		text(this.#range, `${number(this.#first + 1)}–${number(end)} of ${number(all.length)}`);
		return all.slice(this.#first, end);
	}
}
