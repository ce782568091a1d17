// The slider's scale: it maps the positions in a film to the slider's values, and back.

/** @typedef {import("/static/film.js").Film} Film */
/** @typedef {import("/static/link.js").Position} Position */

/**
 * rounded rounds a time to a tenth of a millisecond, which keeps links short.
 * @param {number} time
 * @returns {number}
 */
export const rounded = (time) => Math.round(time * 10) / 10;

/** StoryScale gives each caption one unit, however long the cluster takes to get to the next. */
export class StoryScale {
	/**
	 * @param {Film} film
	 * @param {number} captions how many the story has
	 */
	constructor(film, captions) {
		this.film = film;
		this.captions = captions;
		this.max = captions - 1;
	}

	/** @returns {number} the value for the film's position */
	value() {
		const { captions, moments, caption, now } = this.film;
		const [from, to] = [moments[captions[caption]].t, moments[captions[caption + 1]]?.t];
		return caption + (to > from ? Math.min(1, (now - from) / (to - from)) : 0);
	}

	/**
	 * position returns null while the run has not been simulated that far.
	 * @param {number} value
	 * @returns {Position | null}
	 */
	position(value) {
		const { captions, moments } = this.film;
		// A finger cannot hit a tick exactly, and just before one the previous caption is still shown.
		if (Math.abs(value - Math.round(value)) < 0.08) value = Math.round(value);
		const [from, to] = [captions[Math.floor(value)], captions[Math.ceil(value)]];
		if (to === undefined) return this.film.isComplete ? { count: moments.length } : null;
		const time = rounded(moments[from].t + (value % 1) * (moments[to].t - moments[from].t));
		return time > moments[from].t && time < moments[to].t ? { time } : { count: from + 1 };
	}
}

/** An open-ended run's scale grows by this many milliseconds at a time. */
const extension = 30_000;

/** TimeScale is linear in simulated time. It ends where the run ends, if that is known. */
export class TimeScale {
	/** @param {Film} film */
	constructor(film) {
		this.film = film;
		this.captions = 0;
		this.max = extension;
	}

	/**
	 * fit adapts the scale to what is known of the run's length.
	 * @param {boolean} playing false keeps the scale from growing under a finger that drags the slider to its end
	 */
	fit(playing) {
		const known = Math.max(this.film.end, this.film.now);
		if (this.film.isComplete) this.max = this.film.end;
		else if (playing && known > 0.9 * this.max) this.max = extension * Math.ceil(known / 0.9 / extension);
		else if (known > this.max + 1000) this.max = extension * Math.ceil(known / extension);
	}

	/** @returns {number} the value for the film's position */
	value() {
		return this.film.now;
	}

	/**
	 * @param {number} value
	 * @returns {Position}
	 */
	position(value) {
		const time = rounded(value);
		// Rounded down, the slider's end would lie before the last moment.
		return this.film.isComplete && time >= rounded(this.film.end) ? { count: this.film.moments.length } : { time };
	}
}
