// A module resolution hook for node: it resolves the page's absolute paths as its web server does.

/**
 * @param {string} specifier
 * @param {object} context
 * @param {Function} next
 */
export function resolve(specifier, context, next) {
	if (specifier === "/static/wasm_exec.js") return next(process.env.PLAYGROUND_LOADER, context);
	if (specifier.startsWith("/static/")) return next(new URL(`../..${specifier}`, import.meta.url).href, context);
	return next(specifier, context);
}

/**
 * load declares the page's scripts to be modules, which node would otherwise have to guess.
 * @param {string} url
 * @param {object} context
 * @param {Function} next
 */
export const load = (url, context, next) => next(url, url.endsWith(".js") ? { ...context, format: "module" } : context);
