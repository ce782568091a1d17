// What all pages are made of. Users store whatever bytes they like, and other people look at them on the cluster's
// page: so nothing makes HTML of a string. The policy of that page forbids it, too.

export const $ = (id) => document.getElementById(id);

// element makes an element. Attributes that are functions are called on the event of their name; null and false are
// left out. Children that are strings become text.
export function element(name, attributes = {}, ...children) {
	const e = document.createElement(name);
	for (const [key, value] of Object.entries(attributes)) {
		if (typeof value === "function") e.addEventListener(key, value);
		else if (value != null && value !== false) e.setAttribute(key, value === true ? "" : value);
	}
	e.append(...children.filter((c) => c != null));
	return e;
}

// text sets the text of an element. It leaves one that is right alone, so that people can select it and nobody hears it
// again.
export function text(e, words) {
	if (e.textContent !== words) e.textContent = words;
}

// tell says something to those who hear the page, even if it is what was said last: a key may change twice.
export const tell = (words) => {
	$("told").textContent = words;
};
