// Address keeps the address bar and the browser's history in step with what the page shows.

// Browsers ignore or reject more than about 100 changes in 30 seconds. A token bucket stays below that.
const burst = 30;
const refillMs = 500;

export class Address {
	/** The fragment that the page last read or wrote. */
	#known = location.hash;
	#tokens = burst;
	#refilled = performance.now();

	/** @param {() => void} changed is called when the user has navigated */
	constructor(changed) {
		window.addEventListener("hashchange", () => {
			this.#known = location.hash;
			changed();
		});
	}

	/**
	 * update replaces the current history entry. It may put that off, so call it in every animation frame.
	 * @param {string} fragment
	 */
	update(fragment) {
		const now = performance.now();
		this.#tokens = Math.min(burst, this.#tokens + (now - this.#refilled) / refillMs);
		this.#refilled = now;
		// The event of a navigation comes later than the new fragment, which must not be overwritten in between.
		if (location.hash !== this.#known || fragment === this.#known || this.#tokens < 1) return;
		this.#write("replaceState", fragment);
	}

	/**
	 * push adds a history entry.
	 * @param {string | undefined} from where the browser's Back button returns to
	 * @param {string} to
	 */
	push(from, to) {
		if (from) this.update(from);
		if (to !== location.hash) this.#write("pushState", to);
	}

	#write(method, fragment) {
		this.#tokens = Math.max(0, this.#tokens - 1);
		history[method](null, "", fragment);
		this.#known = location.hash;
	}
}
