// Asks before something is lost, and keeps one gesture from acting twice.

import { element } from "/static/dom.js";

/** A double tap counts as two single clicks, so the button that confirms also waits for this long. */
const armMs = 500;

/**
 * Shows a modal question. The browser returns the focus to where it was.
 * @param {{title: string, body: (Node | string)[], yes: string, no?: string}} question
 * @returns {Promise<boolean>}
 */
export function confirm({ title, body, yes, no = "Cancel" }) {
	const proceed = element("button", { class: "danger", disabled: true, click: () => dialog.close("yes") }, yes);
	// The harmless button has the focus, so that a second Enter cannot confirm.
	const cancel = element("button", { autofocus: true, click: () => dialog.close() }, no);
	const dialog = element(
		"dialog",
		{ role: "alertdialog", "aria-labelledby": "question", "aria-describedby": "consequence" },
		element("h2", { id: "question" }, title),
		element("p", { id: "consequence" }, ...body),
		element("div", { class: "tools" }, cancel, proceed),
	);
	document.body.append(dialog);
	dialog.showModal();
	setTimeout(() => (proceed.disabled = false), armMs);
	return new Promise((resolve) => {
		dialog.addEventListener("close", () => {
			dialog.remove();
			resolve(dialog.returnValue === "yes");
		});
	});
}

/** Ignores the second click of a double click if another control has moved under the pointer, and a held Enter. */
export function ignoreRepeats() {
	let first = null;
	const onClick = (event) => {
		const control = event.target.closest("button, a");
		if (event.detail <= 1) first = control;
		if (!control || control === first) return;
		event.preventDefault();
		event.stopPropagation();
	};
	const onKey = (event) => {
		if (event.repeat && event.key === "Enter" && !event.target.matches("textarea")) event.preventDefault();
	};
	addEventListener("mousedown", onClick, { capture: true }); // it would move the focus to that control
	addEventListener("click", onClick, { capture: true });
	addEventListener("keydown", onKey, { capture: true });
}
