// The rows of the key list, and their keyboard navigation.

import { show, size } from "/live/bytes.js";
import { keyLabel, plural } from "/live/widgets.js";
import { element, text } from "/static/dom.js";

/** @typedef {import("./listing.js").Row & {changed?: number}} Row */

/** How long a row says that its key has changed. */
const changedMs = 4000;

export class RowList {
	element = element("ul", { id: "list", "aria-label": "Keys", keydown: (event) => this.#onKey(event) });

	/** @type {Row[]} */
	#rows = [];
	#offset = 0;
	#actions;

	/** @param {{open: (row: Row) => void, up: () => void}} actions */
	constructor(actions) {
		this.#actions = actions;
	}

	get #buttons() {
		return [...this.element.querySelectorAll("button")];
	}

	get hasFocus() {
		return this.element.contains(document.activeElement);
	}

	/**
	 * @param {Row[]} rows
	 * @param {number} offset The length of the directory, which the rows do not repeat.
	 * @param {boolean} refreshed The rows are a newer state of the same page.
	 */
	setRows(rows, offset, refreshed) {
		const before = new Map(this.#rows.map((row) => [show(row.key), row]));
		const names = rows.map((row) => show(row.key));
		rows.forEach((row, i) => {
			const old = before.get(names[i]);
			if (refreshed && !row.count) row.changed = old?.revision === row.revision ? old.changed : performance.now();
		});
		const buttons = this.#buttons;
		const unchanged =
			offset === this.#offset &&
			buttons.length === rows.length &&
			buttons.every((b, i) => b.dataset.key === names[i] && !rows[i].count === !this.#rows[i].count);
		this.#rows = rows;
		this.#offset = offset;
		if (unchanged) return;
		const focused = this.hasFocus ? document.activeElement.dataset.key : null;
		this.element.replaceChildren(...rows.map((row, i) => element("li", {}, this.#button(row, names[i]))));
		if (!refreshed) this.element.scrollTop = 0;
		if (focused !== null) this.focus(focused);
	}

	/**
	 * @param {Row} row
	 * @param {string} key
	 */
	#button(row, key) {
		const name = keyLabel(row.key.length > this.#offset ? row.key.subarray(this.#offset) : row.key);
		return element(
			"button",
			{ "data-key": key, class: row.count && "directory", tabindex: "-1", click: () => this.#actions.open(row) },
			element("span", { class: "name" }, name),
			element("small", { class: "count" }),
			element("small", { class: "size" }),
		);
	}

	/**
	 * Draws what changes while the rows stay: counts, sizes and the selection.
	 * @param {string | null} selected
	 * @param {import("./sizes.js").Sizes} [sizes]
	 */
	draw(selected, sizes) {
		const buttons = this.#buttons;
		this.#rows.forEach((row, i) => {
			const [, note, sizeCell] = buttons[i].children;
			const changed = performance.now() < row.changed + changedMs;
			text(note, row.count ? plural(row.count, "key") : changed ? "changed" : row.lease ? "lease" : "");
			note.classList.toggle("changed", changed);
			const known = sizes?.of(row);
			text(sizeCell, known ? `${known.exact ? "" : "< "}${size(Math.ceil(known.bytes))}` : "");
			sizeCell.style.setProperty("--share", known?.exact ? known.bytes / sizes.total : 0);
			buttons[i].ariaCurrent = !row.count && buttons[i].dataset.key === selected ? "true" : null;
		});
		this.element.classList.toggle("sized", Boolean(sizes?.total));
		if (!this.hasFocus) this.#setTabStop(buttons.find((b) => b.ariaCurrent) ?? buttons[0]);
	}

	/** Scrolls the list, but not the page, to the selected row. */
	revealSelected() {
		const row = this.element.querySelector("[aria-current]")?.getBoundingClientRect();
		const list = this.element.getBoundingClientRect();
		if (!row || (row.top >= list.top && row.bottom <= list.bottom)) return;
		this.element.scrollTop += row.top - list.top - list.height / 3;
	}

	/** @param {string} key The row to focus. Without such a row, the first one gets the focus. */
	focus(key) {
		const buttons = this.#buttons;
		const button = buttons.find((b) => b.dataset.key === key) ?? buttons[0];
		this.#setTabStop(button);
		button?.focus();
	}

	/** @param {HTMLElement | undefined} stop The Tab key reaches this row, and the arrow keys reach the others. */
	#setTabStop(stop) {
		for (const button of this.#buttons) button.tabIndex = button === stop ? 0 : -1;
	}

	/** @param {KeyboardEvent} event */
	#onKey(event) {
		if (event.altKey || event.metaKey || event.ctrlKey) return; // Alt+Left is the browser's Back
		const buttons = this.#buttons;
		const at = buttons.indexOf(event.target);
		const to = { ArrowDown: at + 1, ArrowUp: at - 1, Home: 0, End: buttons.length - 1 }[event.key];
		if (event.key === "ArrowLeft") this.#actions.up();
		else if (event.key === "ArrowRight") event.target.click();
		else if (to === undefined) return;
		event.preventDefault();
		if (buttons[to]) this.focus(buttons[to].dataset.key);
	}
}
