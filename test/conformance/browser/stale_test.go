package browser

import (
	"encoding/base64"
	"strings"
	"sync"
	"testing"
)

// hold delays the responses to the calls that match. isHeld is closed once the member has served one of them.
func (b console) hold(matches func(call) bool) (isHeld <-chan struct{}, release func()) {
	held, released := make(chan struct{}), make(chan struct{})
	signal, release := sync.OnceFunc(func() { close(held) }), sync.OnceFunc(func() { close(released) })
	b.t.Cleanup(release)
	b.set(func(c call) bool {
		if !matches(c) {
			return false
		}
		response := c.forward()
		signal()
		<-released
		for name, values := range response.Header() {
			c.w.Header()[name] = values
		}
		c.w.Write(response.Body.Bytes())
		return true
	})
	return held, release
}

// TestLateResponses: the response to an earlier selection does not replace that to a later one.
func TestLateResponses(t *testing.T) {
	c := startMember(t)
	c.put("one/k", "first")
	c.put("one/k", "second")
	c.put("two/other", "third")
	c.mustCall("lease/grant", map[string]any{"ID": 1, "TTL": 3600})
	c.mustCall("lease/grant", map[string]any{"ID": 2, "TTL": 7200})
	b := c.openConsole("tab=keys")
	b.await(says("list", "two/"))
	// The page has no timeouts, so that each late response arrives. inFlight counts those that it has not read yet.
	b.js(`{
		const original = fetch;
		window.inFlight = new Set();
		window.fetch = async (url, options) => {
			inFlight.add(options.body);
			const response = await original(url, { ...options, signal: undefined });
			if (!url.endsWith("watch")) await response.clone().text();
			inFlight.delete(options.body);
			return response;
		};
	}`)
	encoded := func(key string) string { return base64.StdEncoding.EncodeToString([]byte(key)) }
	for _, test := range []struct{ slow, request, fast, shown string }{
		{"in=one/", encoded("one/"), "in=two/", hasTexts("#list .name", "other")},
		{"key=one/k", encoded("one/k"), "key=two/other", hasTexts("#key pre", "third")},
		{"key=one/k&rev=3", `"revision":3}`, "key=one/k", hasTexts("#key pre", "second")},
		{"tab=leases&lease=9", `"ID":"9"`, "tab=leases&lease=2", says("lease-ttl", "2 h")},
		{"tab=overview&range=3600", `"seconds":3600`, "tab=overview&range=86400", says("period", "steps of 4 min")},
	} {
		isHeld, release := b.hold(func(c call) bool { return strings.Contains(c.body, test.request) })
		b.goTo(test.slow)
		<-isHeld
		b.goTo(test.fast)
		b.await(test.shown)
		b.js(`window.wasWrong = false; window.observer?.disconnect();
			window.observer = new MutationObserver(() => (window.wasWrong ||= !(` + test.shown + `)));
			observer.observe(document.body, { subtree: true, childList: true, characterData: true })`)
		release()
		b.await(`![...inFlight].some((body) => body.includes('` + test.request + `'))`)
		b.drawn()
		if b.text(`String(window.wasWrong)`) != "false" {
			t.Errorf("the response to %s has replaced that to %s", test.slow, test.fast)
		}
	}

	b.goTo("tab=keys")
	b.fill("part", "one")
	b.js(`part.dispatchEvent(new KeyboardEvent("keydown", { key: "Enter", bubbles: true }));
		part.value = "two"; part.dispatchEvent(new Event("input"))`)
	b.await(hasTexts("#list .name", "two/other") + ` && part.value === "two"`)
}

// TestStaleVerdicts: what could not be read again is not presented as the present.
func TestStaleVerdicts(t *testing.T) {
	c := startMember(t)
	b := c.openConsole("key=a")
	b.isHealthy.Store(true)
	const isHealthy = `document.getElementById("verdict").className === "healthy"`
	b.await(says("key", "version 1") + " && " + says("found", "1 key") + " && " + isHealthy)
	fail := func(paths ...string) {
		b.set(func(c call) bool {
			isLost := strings.Contains(strings.Join(paths, " "), c.path)
			if isLost {
				c.lose()
			}
			return isLost
		})
	}
	fail("/v3/kv/range", "/v3/lease/leases", "/v3/balsa/history")
	c.put("a", "2")
	b.await(says("key", "What is shown is from") + " && " + says("found", "What is shown is from"))
	b.press("Leases")
	b.await(says("lease-error", "Failed to list leases") + " && !" + says("leases", "no leases"))
	b.press("Overview")
	b.await(says("timeline-error", "Failed to load") + " && !" + says("overview", "No stalls"))

	b.press("Keys")
	_, release := b.hold(func(c call) bool { return c.path == "/v3/balsa/members" })
	b.await(`!(` + isHealthy + `) && ` + says("facts", "The data below is at least"))
	release()
	b.await(isHealthy + " && " + says("key", "version 2"))
}
