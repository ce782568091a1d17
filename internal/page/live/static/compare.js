// What has changed between two values, line by line.

import { decode, dump, visible } from "/live/bytes.js";
import { formattedText } from "/live/formats.js";
import { element } from "/static/dom.js";

// pairsMax bounds the work: with more pairs of lines that may be the same, all lines between the first and the last
// change count as changed.
const pairsMax = 4e6;
const linesMax = 2000; // that are shown

// compare shows the changed lines of the formatted values. If formatting hides the change, it compares the raw ones.
export function compare(before, now) {
	const [a, b] = [formattedText(before), formattedText(now)];
	const lines =
		a !== null && b !== null && a !== b
			? changes(visible(a).split("\n"), visible(b).split("\n"))
			: changes(linesOf(before), linesOf(now));
	const near = lines.map((l, i) => lines.slice(Math.max(0, i - 2), i + 3).some((x) => x.mark !== " "));
	const shown = lines.filter((_, i) => near[i]);
	if (!shown.length) return element("p", {}, "The two revisions are identical.");
	return element(
		"pre",
		{ class: "compare", tabindex: "0", role: "group", "aria-label": "Changes" },
		...shown
			.slice(0, linesMax)
			.map(({ mark, line }) =>
				element({ "+": "ins", "-": "del" }[mark] ?? "span", {}, `${mark} ${line.slice(0, 2000)}\n`),
			),
		shown.length > linesMax ? `… and ${shown.length - linesMax} more lines` : null,
	);
}

function linesOf(bytes) {
	const words = decode(bytes);
	return bytes.length ? visible(words ?? dump(bytes.subarray(0, 1 << 16))).split("\n") : [];
}

function changes(a, b) {
	let start = 0,
		end = 0;
	while (start < a.length && start < b.length && a[start] === b[start]) start++;
	while (end < a.length - start && end < b.length - start && a.at(-1 - end) === b.at(-1 - end)) end++;
	const same = (line) => ({ mark: " ", line });
	return [
		...a.slice(0, start).map(same),
		...between(a.slice(start, a.length - end), b.slice(start, b.length - end)),
		...a.slice(a.length - end).map(same),
	];
}

// between finds the longest lines that both have in common.
function between(a, b) {
	const gone = (line) => ({ mark: "-", line }),
		come = (line) => ({ mark: "+", line });
	if (a.length * b.length > pairsMax) return [...a.map(gone), ...b.map(come)];
	const wide = b.length + 1;
	const common = new Uint16Array((a.length + 1) * wide); // of the rest of a and the rest of b
	for (let i = a.length - 1; i >= 0; i--) {
		for (let j = b.length - 1; j >= 0; j--) {
			common[i * wide + j] =
				a[i] === b[j]
					? common[(i + 1) * wide + j + 1] + 1
					: Math.max(common[(i + 1) * wide + j], common[i * wide + j + 1]);
		}
	}
	const out = [];
	let i = 0,
		j = 0;
	while (i < a.length && j < b.length) {
		if (a[i] === b[j]) {
			out.push({ mark: " ", line: a[i++] });
			j++;
		} else if (common[(i + 1) * wide + j] >= common[i * wide + j + 1]) out.push(gone(a[i++]));
		else out.push(come(b[j++]));
	}
	return [...out, ...a.slice(i).map(gone), ...b.slice(j).map(come)];
}
