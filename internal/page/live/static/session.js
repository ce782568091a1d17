// What the page knows of its user, and how it forgets what that user has seen: it loads itself again. That discards the
// screen and the memory of all tabs, so none of them has to.

/** The signed-in user, or empty strings. The token ends with the page, unless restart passes it on. */
export const login = { user: "", token: "" };

/** Why the page has loaded itself again, or "". */
export let restartReason = "";

try {
	const passed = JSON.parse(sessionStorage.getItem("restart") ?? "{}");
	sessionStorage.removeItem("restart");
	Object.assign(login, passed.login);
	restartReason = passed.reason ?? "";
} catch {
	// This browser lets pages keep nothing.
}

const never = new Promise(() => {});

/**
 * Loads the page again. Of the URL only the tab remains, because the rest may name keys and leases.
 * @param {{reason?: string, keepLogin?: boolean}} options
 * @returns {Promise<never>}
 */
export function restart({ reason, keepLogin } = {}) {
	if (document.body.hidden) return never; // a call without the token has failed meanwhile
	try {
		sessionStorage.setItem("restart", JSON.stringify({ reason, login: keepLogin ? login : undefined }));
	} catch {
		// The user has to sign in again.
	}
	login.user = login.token = "";
	const tab = document.querySelector("#tabs [aria-selected=true]")?.getAttribute("aria-controls");
	history.replaceState(null, "", location.pathname + (tab ? `#tab=${tab}` : ""));
	document.body.hidden = true; // the server may be slow to send the page
	location.reload();
	return never;
}
