// The notice: the result of something that the user did. It is no part of the run, so it stays out of the frame.

import { $ } from "/static/dom.js";

const box = $("notice");
const [message, close, field] = box.children;
close.addEventListener("click", dismiss);
document.addEventListener("keydown", (event) => event.key === "Escape" && dismiss());

export function dismiss() {
	box.hidden = true;
}

/**
 * @param {string} words
 * @param {{wrong?: boolean, link?: string}} [options]
 */
export function notify(words, { wrong = false, link = "" } = {}) {
	box.hidden = false;
	box.classList.toggle("wrong", wrong);
	message.textContent = words;
	field.hidden = !link;
	field.value = link;
}

/**
 * share copies a link to the clipboard, and shows it. The clipboard API exists only with HTTPS and on localhost, and
 * may be denied. If the older command fails too, the link stays selected for the user to copy.
 * @param {string} link
 * @param {string} caveat what the recipient needs besides the link
 */
export async function share(link, caveat) {
	notify(`Copy this link to share this moment. ${caveat}`.trim(), { link });
	field.focus();
	field.select();
	let isCopied = true;
	try {
		await navigator.clipboard.writeText(link);
	} catch {
		isCopied = document.activeElement === field && document.execCommand("copy");
	}
	if (isCopied && field.value === link) message.textContent = `Copied a link to this moment. ${caveat}`.trim();
}
