// The slider's scale: it maps the moments of a film to positions, and back.

/** @typedef {import("/static/film.js").Film} Film */

/**
 * A point in a film: how many moments are shown, and the simulated time in milliseconds.
 * @typedef {{at: number, now: number}} Point
 */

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

	/**
	 * @param {number} now
	 * @returns {number}
	 */
	position(now) {
		const { captions, moments, caption } = this.film;
		if (caption < 0) return 0;
		const [from, to] = [moments[captions[caption]].t, moments[captions[caption + 1]]?.t];
		return caption + (to > from ? Math.min(1, (now - from) / (to - from)) : 0);
	}

	/**
	 * point returns null while the run has not been simulated that far.
	 * @param {number} position
	 * @returns {Point | null}
	 */
	point(position) {
		const { captions, moments } = this.film;
		// A finger cannot hit a tick exactly, and just before one the previous caption is still shown.
		if (Math.abs(position - Math.round(position)) < 0.08) position = Math.round(position);
		const [from, to] = [captions[Math.floor(position)], captions[Math.ceil(position)]];
		if (to === undefined) return null;
		const now = moments[from].t + (position % 1) * (moments[to].t - moments[from].t);
		return { at: Math.max(from + 1, Math.min(to, this.film.countUntil(now))), now };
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
	 * @param {number} now
	 * @param {boolean} playing false keeps the scale from growing under a finger that drags the slider to its end
	 */
	fit(now, playing) {
		const known = Math.max(this.film.end, now);
		if (this.film.isComplete) this.max = this.film.end;
		else if (playing && known > 0.9 * this.max) this.max = extension * Math.ceil(known / 0.9 / extension);
		else if (known > this.max + 1000) this.max = extension * Math.ceil(known / extension);
	}

	/**
	 * @param {number} now
	 * @returns {number}
	 */
	position(now) {
		return now;
	}

	/**
	 * point returns null while the run has not been simulated that far.
	 * @param {number} position
	 * @returns {Point | null}
	 */
	point(position) {
		if (position > this.film.reached && !this.film.isComplete) return null;
		return { at: this.film.countUntil(position), now: position };
	}
}
