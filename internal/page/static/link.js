// The fragment of the page's URL. It names a run, the user's actions, and optionally a position in the run. Together
// they determine the frame.

/**
 * An action of the user, such as kill.n2, and the step of the simulator after which it is performed.
 * @typedef {{step: number, deed: string}} Action
 */

/**
 * A position in a run: a time with all moments up to it, or a number of moments with the time of the last one. A time
 * alone cannot name the position between two moments that happen at once.
 * @typedef {{time: number} | {count: number}} Position
 */

/**
 * source has the parameters that name the run, such as {story: "election"}, and task: see Playback.hasTask.
 * @typedef {{source: Record<string, string>, actions: Action[], position?: Position}} Link
 */

const sourceNames = ["recording", "file", "replay", "story", "task", "members", "seed"];

/**
 * @param {string} fragment
 * @returns {Link}
 */
export function parseLink(fragment) {
	const parameters = new URLSearchParams(fragment.replace(/^#/, ""));
	const source = Object.fromEntries([...parameters].filter(([name]) => sourceNames.includes(name)));
	const actions = (parameters.get("do") ?? "").split(",").filter(Boolean).map(parseAction);
	actions.sort((a, b) => a.step - b.step);
	const number = (name, pattern) => {
		if (!pattern.test(parameters.get(name))) throw malformed(`${name}=${parameters.get(name)}`, "a number");
		return Number(parameters.get(name));
	};
	if (parameters.has("moment")) return { source, actions, position: { count: number("moment", /^\d+$/) } };
	if (parameters.has("t")) return { source, actions, position: { time: number("t", /^\d+(\.\d+)?$/) } };
	return { source, actions };
}

/**
 * @param {string} text
 * @returns {Action}
 */
function parseAction(text) {
	const [, step, deed] = /^(\d{1,7}):([\w./]+)$/.exec(text) ?? [];
	if (!deed) throw malformed(text, "an action such as 120:kill.n2");
	return { step: Math.max(1, Number(step)), deed }; // the members start in step 1
}

/**
 * @param {string} text
 * @param {string} expected
 * @returns {Error}
 */
export const malformed = (text, expected) =>
	new Error(`The link has “${text}” in place of ${expected}. Correct the link, or select a story.`);

/**
 * @param {Link} link
 * @returns {string}
 */
export function formatLink({ source, actions, position }) {
	const parts = Object.entries(source).map(([name, value]) => (value ? `${name}=${escape(value)}` : name));
	if (position) parts.push("count" in position ? `moment=${position.count}` : `t=${position.time}`);
	if (actions.length > 0) parts.push(`do=${actions.map(({ step, deed }) => `${step}:${deed}`).join(",")}`);
	return `#${parts.join("&")}`;
}

/** @param {string} value */
const escape = (value) => encodeURIComponent(value).replaceAll("%3D", "=");
