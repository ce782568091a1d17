// Small controls that the tabs share.

import { element, tell, text } from "/static/dom.js";

/** @param {number} n */
export const number = (n) => n.toLocaleString("en");

/** @type {(n: number, noun: string) => string} */
export const plural = (n, noun) => `${number(n)} ${noun}${n === 1 ? "" : "s"}`;

/** @type {(s: string, max?: number) => string} */
export const truncate = (s, max = 300) => (s.length > max ? `${s.slice(0, max)}…` : s);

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
 * Replaces the children of an element if they differ, so that a refresh keeps the focus and the selection.
 * @param {HTMLElement} target
 * @param {...(Node | string | null)} children
 */
export function update(target, ...children) {
	const fresh = target.cloneNode();
	fresh.append(...children.filter(Boolean));
	if (fresh.isEqualNode(target)) return;
	const focused = target.contains(document.activeElement) ? document.activeElement : null;
	target.replaceChildren(...fresh.childNodes);
	if (!focused) return;
	const twin = [...target.querySelectorAll(focused.localName)].find((e) => e.textContent === focused.textContent);
	twin?.focus({ preventScroll: true });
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
			};
			return element("button", { click }, label);
		};
		this.#size = size;
		this.#previous = button("Previous", -size);
		this.#next = button("Next", size);
		this.element = element("p", { class: "pager", hidden: true }, this.#previous, this.#next, this.#range);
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
