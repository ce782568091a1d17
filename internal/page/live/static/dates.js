// Formats points in time, in the browser's time zone.

const clockFormat = new Intl.DateTimeFormat("en", { timeStyle: "medium", hourCycle: "h23" });
const dayFormat = new Intl.DateTimeFormat("en", { weekday: "short", month: "short", day: "numeric" });

/** @param {string | number} at RFC 3339, or Unix milliseconds. */
export const clock = (at) => clockFormat.format(new Date(at));

/** @param {string | number} at */
export const day = (at) => dayFormat.format(new Date(at));

/**
 * @param {string} at
 * @param {string} now By the server's clock.
 */
export function ago(at, now) {
	const minutes = Math.floor((Date.parse(now) - Date.parse(at)) / 60_000);
	if (minutes < 1) return "less than a minute ago";
	return minutes < 60 ? `${minutes} min ago` : `${Math.floor(minutes / 60)} h ${minutes % 60} min ago`;
}

/** @param {string} at */
export const date = (at) => new Date(at).toLocaleDateString("en", { dateStyle: "medium" });

/**
 * Returns the time between two moments, rounded down to one unit.
 * @param {string} from
 * @param {string} to
 */
export function span(from, to) {
	const seconds = Math.max(0, Date.parse(to) - Date.parse(from)) / 1000;
	const units = Object.entries({ days: 86400, h: 3600, min: 60 });
	const [unit, length] = units.find(([, n]) => seconds >= 2 * n) ?? ["s", 1];
	return `${Math.floor(seconds / length)} ${unit}`;
}

export const zone = new Intl.DateTimeFormat("en", { timeZoneName: "short" })
	.formatToParts(new Date())
	.find((part) => part.type === "timeZoneName").value;
