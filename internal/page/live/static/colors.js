// Each member has one color, in its card and in all charts.

const colors = 7; // --series-0 and so on, in overview.css

/** @type {Map<string, number>} */
const assigned = new Map();

/**
 * Returns the name of the CSS property with a member's color.
 * @param {string} id In hexadecimal.
 */
export function colorOf(id) {
	if (!assigned.has(id)) assigned.set(id, assigned.size % colors);
	return `--series-${assigned.get(id)}`;
}
