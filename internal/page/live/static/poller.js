// Background polling that adapts to the cost of the requests.

/** A poller rests for this many times as long as its last run took, which bounds the load of an open page. */
const restFactor = 10;
/** Requests in flight in mapConcurrently. A browser has six connections per server, and the status needs one. */
const concurrencyMax = 4;

/** Poller repeats a task. One run is active at a time, and nobody waits for it, so the status stays live. */
export class Poller {
	#task;
	#restMsMin;
	#due = 0;
	#abort = new AbortController();

	/**
	 * @param {number} restMsMin
	 * @param {(signal: AbortSignal, restarted: boolean) => Promise<boolean | void>} task It must draw nothing once the
	 *   signal is aborted. If it returns false, polling stops until the next restart.
	 */
	constructor(restMsMin, task) {
		this.#restMsMin = restMsMin;
		this.#task = task;
	}

	/** Runs the task if it is due. */
	poll() {
		if (performance.now() >= this.#due) this.#run(false);
	}

	/** Aborts the active run, and starts a new one. */
	restart() {
		this.#abort.abort();
		this.#abort = new AbortController();
		this.#run(true);
	}

	/** @param {boolean} restarted */
	async #run(restarted) {
		const { signal } = this.#abort;
		const began = performance.now();
		this.#due = Infinity;
		if ((await this.#task(signal, restarted)) === false || signal.aborted) return;
		const restMs = Math.max(this.#restMsMin, restFactor * (performance.now() - began));
		this.#due = performance.now() + restMs;
	}
}

/**
 * @template T, R
 * @param {T[]} items
 * @param {AbortSignal} signal
 * @param {(item: T) => Promise<R>} request
 * @returns {Promise<R[]>}
 */
export async function mapConcurrently(items, signal, request) {
	const results = [];
	const queue = items.entries();
	const work = async () => {
		for (const [i, item] of queue) {
			signal.throwIfAborted();
			results[i] = await request(item);
		}
	};
	await Promise.all(Array.from({ length: concurrencyMax }, work));
	return results;
}
