// Replaces the theme's search worker, whose engine reads "-" and ":" as operators and has no phrases. MiniSearch ranks
// by words. Before that comes an entry that has an error text or a name of the query verbatim: the other words of a
// pasted log line would otherwise outweigh it. search.py puts the two libraries in front of this file.
/* global MiniSearch, stemmer */

/**
 * @typedef {object} Doc A section or a table row, as the site's index has it.
 * @property {string} location
 * @property {string} title HTML
 * @property {string} text HTML
 * @property {number} [boost]
 * @property {string} [heading] the section of a row
 * @property {boolean} [isDefinition] the row is the reference for its title
 *
 * @typedef {object} Entry
 * @property {number} id
 * @property {string} location
 * @property {string} title
 * @property {string} text
 * @property {string} context the titles of the page, and of a row's section
 * @property {number} boost
 * @property {string} phrase all tokens of the title and the text
 * @property {Literal[]} literals
 *
 * @typedef {object} Literal A code span, such as an error text or a flag.
 * @property {string[]} parts the phrases between its "..."
 * @property {boolean} isName
 * @property {number} bonus less than a letter, so it only breaks ties
 *
 * @typedef {{location: string, title: string, text: string, score: number, terms: object}} Item The theme's result.
 */

const MESSAGE = { setup: 0, ready: 1, query: 2, result: 3 };
const QUERY_LENGTH_MAX = 4000;
// In a longer query, such as a log line, a name like "etcd-client" is not what the reader is looking for.
const NAME_QUERY_TOKENS_MAX = 16;
const RESULTS_MAX = 40;
const TEASER_LENGTH = 260;
const PHRASE_BOOST = 2;

const TOKEN = /(?:--)?[\p{L}\d]+(?:[-_][\p{L}\d]+)*/gu;
const VARIABLE = /^(?:BALSA|ETCD|ETCDCTL)_(?=[A-Z])/;
const GRPC_PREFIX = /rpc error: code = \w+ desc =/g;
const STOP_WORDS = new Set("a an and are can do does for how i in is it my of on or the to what with".split(" "));

/**
 * Splits a text into words and names. ETCD_DATA_DIR, data-dir and --data-dir are all the name "--data-dir".
 * @param {string} text
 * @returns {string[]}
 */
function tokens(text) {
	return (text.match(TOKEN) ?? []).map((token) => {
		const name = token.replace(VARIABLE, "--").toLowerCase().replaceAll("_", "-");
		return name.includes("-") && !name.startsWith("--") ? `--${name}` : name;
	});
}

/** @type {Map<string, string[]>} Stemming would otherwise take much of the time to build the index. */
const termsByToken = new Map();

/**
 * Returns what a token is indexed as: itself, its words and their stems.
 * @param {string} token
 * @returns {string[]}
 */
function terms(token) {
	if (!termsByToken.has(token)) {
		const words = token.split("-").filter((word) => word !== "" && !STOP_WORDS.has(word));
		const isStopWord = STOP_WORDS.has(token);
		termsByToken.set(token, isStopWord ? [] : [...new Set([token, ...words, ...words.map(stemmer)])]);
	}
	return termsByToken.get(token);
}

/**
 * The spaces around a phrase make includes() match whole tokens only.
 * @param {string} text
 * @returns {string}
 */
function phrase(text) {
	return ` ${tokens(text).join(" ")} `;
}

/**
 * @param {string} html
 * @returns {string}
 */
function plain(html) {
	const entities = { lt: "<", gt: ">", quot: '"', "#x27": "'", amp: "&" };
	const text = html.replace(/<\/?code>/g, "").replace(/<[^>]*>/g, " ");
	return text.replace(/&(lt|gt|quot|#x27|amp);/g, (_, name) => entities[name]).replace(/\s+/g, " ").trim();
}

/**
 * @param {string} text
 * @returns {string}
 */
function escapeHTML(text) {
	return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;");
}

/**
 * Returns the code spans that are a name or have several words. Any query would contain one such as "put".
 * @param {string} html
 * @param {number} bonus
 * @returns {Literal[]}
 */
function literals(html, bonus) {
	return [...html.replace(/<pre>.*?<\/pre>/gs, "").matchAll(/<code>(.*?)<\/code>/gs)].flatMap((match) => {
		const span = plain(match[1]);
		const parts = span.split("...").map(phrase).filter((part) => part.trim() !== "");
		const isName = !span.includes(" ");
		return isName && !/^ --\S+ $/.test(phrase(span.split("=")[0])) ? [] : [{ parts, isName, bonus }];
	});
}

/**
 * @param {string} text
 * @returns {number}
 */
function countLetters(text) {
	return text.replace(/\P{L}/gu, "").length;
}

/**
 * Returns a function that counts the letters that a literal and the query share verbatim.
 * @param {string} query a phrase
 * @returns {(literal: Literal) => number}
 */
function verbatimMatcher(query) {
	const count = query.trim().split(" ").length;
	const isSpecific = query.includes("--") || count >= 3;
	return ({ parts, isName, bonus }) => {
		if (isName && count > NAME_QUERY_TOKENS_MAX) {
			return 0;
		}
		if (parts.length > 0 && parts.every((part) => query.includes(part))) {
			return countLetters(parts.join("")) + bonus;
		}
		return isSpecific && parts.some((part) => part.includes(query)) ? countLetters(query) + bonus : 0;
	};
}

/**
 * Returns a text as HTML, with the query's words marked.
 * @param {string} text
 * @param {Set<string>} wanted terms
 * @returns {string}
 */
function marked(text, wanted) {
	let html = "";
	let end = 0;
	for (const match of text.matchAll(TOKEN)) {
		const [token] = tokens(match[0]);
		if (wanted.has(token) || wanted.has(stemmer(token))) {
			html += `${escapeHTML(text.slice(end, match.index))}<mark>${match[0]}</mark>`;
			end = match.index + match[0].length;
		}
	}
	return html + escapeHTML(text.slice(end));
}

/**
 * Returns the part of a text around the longest run of the query's tokens.
 * @param {string} text
 * @param {Set<string>} wanted tokens
 * @returns {string}
 */
function teaser(text, wanted) {
	let best = { start: 0, length: 0 };
	let run = { start: 0, length: 0 };
	for (const match of text.matchAll(TOKEN)) {
		if (wanted.has(tokens(match[0])[0])) {
			run = { start: run.length === 0 ? match.index : run.start, length: run.length + match[0].length };
			best = run.length > best.length ? run : best;
		} else {
			run = { start: 0, length: 0 };
		}
	}
	const start = best.start < TEASER_LENGTH / 2 ? 0 : text.lastIndexOf(" ", best.start - TEASER_LENGTH / 4) + 1;
	const end = text.indexOf(" ", start + TEASER_LENGTH);
	return (start > 0 ? "… " : "") + (end < 0 ? text.slice(start) : `${text.slice(start, end)} …`);
}

/**
 * @param {string} location
 * @returns {string}
 */
function pageOf(location) {
	return location.split("#")[0];
}

class Manual {
	/** @param {Doc[]} docs */
	constructor(docs) {
		/** @type {Map<string, string>} by location */
		this.titles = new Map(docs.map((doc) => [doc.location, plain(doc.title)]));
		/** @type {Entry[]} */
		this.entries = docs.map((doc, id) => {
			const title = plain(doc.title);
			const text = (doc.heading ? `${plain(doc.heading)} › ` : "") + plain(doc.text);
			return {
				id,
				location: doc.location,
				title,
				text,
				context: `${this.titles.get(pageOf(doc.location))} ${plain(doc.heading ?? "")}`,
				boost: doc.boost ?? 1,
				phrase: phrase(`${title} ${text}`),
				literals: [...literals(doc.title, doc.isDefinition ? 0.5 : 0.25), ...literals(doc.text, 0)],
			};
		});
		this.index = new MiniSearch({ fields: ["title", "context", "text"], tokenize: tokens, processTerm: terms });
		this.index.addAll(this.entries);
	}

	/**
	 * @param {string} query
	 * @returns {Entry[]} the best first
	 */
	rank(query) {
		const unique = [...new Set(tokens(query))];
		const options = {
			boost: { title: 4, context: 1.5 },
			tokenize: () => unique,
			// The last word may be incomplete.
			prefix: (term) => term === unique.at(-1) && term.length > 2,
		};
		let found = this.index.search(query, options);
		if (found.length === 0 && unique.length <= 3) {
			found = this.index.search(query, { ...options, fuzzy: 0.35, maxFuzzy: 2 });
		}
		const whole = phrase(query);
		const verbatim = verbatimMatcher(whole);
		return found
			.map(({ id, score }) => {
				const entry = this.entries[id];
				const boost = entry.boost * (entry.phrase.includes(whole) ? PHRASE_BOOST : 1);
				return { entry, verbatim: Math.max(0, ...entry.literals.map(verbatim)), score: score * boost };
			})
			.sort((a, b) => b.verbatim - a.verbatim || b.score - a.score)
			.map(({ entry }) => entry);
	}

	/**
	 * @param {string} input
	 * @returns {Item[][]} by page. The theme needs an item for the page itself in each.
	 */
	search(input) {
		const query = input.slice(0, QUERY_LENGTH_MAX).replace(GRPC_PREFIX, " ");
		const wantedTokens = new Set(tokens(query));
		const words = [...wantedTokens].filter((token) => !STOP_WORDS.has(token));
		const wantedTerms = new Set([...words, ...words.map(stemmer)]);
		/** @type {(location: string, title: string, text: string, score: number) => Item} */
		const item = (location, title, text, score) => ({
			location,
			title: marked(title, wantedTerms),
			text: text && `<p>${marked(teaser(text, wantedTokens), wantedTerms)}</p>`,
			score,
			terms: {},
		});

		/** @type {Map<string, Item[]>} */
		const pages = new Map();
		for (const [rank, entry] of this.rank(query).slice(0, RESULTS_MAX).entries()) {
			const page = pageOf(entry.location);
			const items = pages.get(page) ?? [];
			pages.set(page, [...items, item(entry.location, entry.title, entry.text, RESULTS_MAX - rank)]);
		}
		for (const [page, items] of pages) {
			if (!items.some(({ location }) => location === page)) {
				items.push(item(page, this.titles.get(page), "", 0));
			}
		}
		return [...pages.values()];
	}
}

/** @type {Manual} */
let manual;

addEventListener("message", ({ data: { type, data } }) => {
	if (type === MESSAGE.setup) {
		manual = new Manual(data.docs);
		postMessage({ type: MESSAGE.ready });
	} else if (type === MESSAGE.query) {
		postMessage({ type: MESSAGE.result, data: { items: manual.search(data) } });
	}
});
