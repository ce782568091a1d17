// The secret of the page's link, which "balsa dev --tls" requires in place of a client certificate.

export let secret = "";

/** Takes the secret out of the address, which people show to others. The tab keeps it for the next load. */
export function takeSecret() {
	const given = /^#secret=(\w+)/.exec(location.hash)?.[1];
	if (given) history.replaceState(history.state, "", location.pathname);
	secret = given ?? secret;
	try {
		secret ||= sessionStorage.getItem("secret") ?? "";
		if (secret) sessionStorage.setItem("secret", secret);
	} catch {
		// This browser lets pages keep nothing.
	}
}
