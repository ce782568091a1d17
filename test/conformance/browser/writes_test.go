package browser

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
)

// TestLostResponses: the console finds out what became of a write, applies it once, and blames no other client for it.
func TestLostResponses(t *testing.T) {
	c := startMember(t)
	b := c.openConsole("key=a")
	b.await(says("key", "version 1"))
	b.js(`new MutationObserver(() => (window.hasBlamed ||= /Another client|Not saved|Not deleted/.test(key.innerText)))
		.observe(key, { subtree: true, childList: true, characterData: true })`)
	onWrite := func(fault func(call)) {
		b.set(func(c call) bool {
			if c.path == "/v3/kv/txn" {
				fault(c)
			}
			return c.path == "/v3/kv/txn"
		})
	}
	loseResponse := func(c call) {
		c.forward()
		c.lose()
	}
	save := func(value, outcome string) {
		t.Helper()
		b.press("Edit")
		b.fill("draft-value", value)
		b.press("Save")
		b.await(says("outcome", outcome))
	}

	onWrite(loseResponse)
	save("lost", "Saved as revision 3")
	b.press("Delete")
	b.respond("Delete key")
	b.await(says("outcome", "The key was deleted"))
	b.press("New key")
	b.fill("draft-name", "a")
	b.press("Save")
	b.await(says("outcome", "Saved as revision 5"))

	onWrite(func(sent call) { // a proxy repeats the request, and the comparison fails
		sent.forward()
		sent.w.Write(sent.forward().Body.Bytes())
	})
	save("twice", "Saved as revision 6")

	onWrite(func(sent call) { // another client writes before the console can look
		sent.forward()
		c.call("put", map[string]any{"key": []byte("a"), "value": []byte("later")})
		sent.lose()
	})
	save("overtaken", "Saved as revision 7")
	b.await(says("key", "later"))

	delayed := b.delayWrites()
	save("delayed", "unchanged so far")
	(<-delayed).forward()
	b.await(says("outcome", "Saved as revision 9"))

	var isCutOff atomic.Bool
	cutOff := func(sent call) bool {
		if sent.path == "/v3/kv/txn" && !isCutOff.Swap(true) {
			sent.forward()
		}
		isLost := isCutOff.Load() && sent.path != "/v3/balsa/members"
		if isLost {
			sent.lose()
		}
		return isLost
	}
	b.set(cutOff)
	save("first", "is unknown")
	b.fill("draft-value", "second")
	b.set(nil)
	b.await(says("outcome", "Saved as revision 10") + " && " + hasDraft("second"))
	b.await(says("outcome", "The text above is not saved"))
	b.press("Save")
	b.await(says("outcome", "Saved as revision 11"))
	c.expectStored("a", "second", 7)
	if b.text(`String(window.hasBlamed)`) != "false" {
		t.Error("the console has reported one of its own writes as a failure or as another client's")
	}

	onWrite(func(sent call) { http.Error(sent.w, "too many requests", http.StatusTooManyRequests) })
	save("rejected", "Not saved: too many requests")
	onWrite(func(sent call) { // the request is lost, and another client writes
		c.call("put", map[string]any{"key": []byte("a"), "value": []byte("theirs")})
		sent.lose()
	})
	b.press("Save")
	b.await(says("outcome", "Not saved: the key has changed") + " && " + says("meanwhile", "Another client"))
	b.await(hasDraft("rejected"))
}

// delayWrites fails each write for the page before the server has seen it. The test forwards it later.
func (b console) delayWrites() <-chan call {
	delayed := make(chan call, 1)
	b.set(func(sent call) bool {
		if sent.path != "/v3/kv/txn" {
			return false
		}
		sent.r = sent.r.Clone(context.Background())
		delayed <- sent
		sent.lose()
		return true
	})
	return delayed
}

// TestNoDeletionDuringWrite: the console sends one write at a time, so it must not offer a second one and drop it.
func TestNoDeletionDuringWrite(t *testing.T) {
	c := startMember(t)
	c.put("k", "stored")
	b := c.openConsole("key=a")
	b.await(says("key", "version 1"))
	isHeld, release := b.hold(func(sent call) bool { return sent.path == "/v3/kv/txn" })
	b.press("Delete")
	b.respond("Delete key")
	<-isHeld
	b.goTo("key=k")
	const offersDelete = `Boolean(document.querySelector("[data-name=delete]"))`
	b.await(says("key", "stored") + " && " + says("notice", "Deleting") + " && !" + offersDelete)
	release()
	b.await(says("notice", "The key was deleted") + " && " + offersDelete)
}

// TestOutcomeNamesItsKey: a form whose key was changed after a write does not show that write's outcome.
func TestOutcomeNamesItsKey(t *testing.T) {
	c := startMember(t)
	b := c.openConsole("tab=keys")
	delayed := b.delayWrites()
	b.press("New key")
	b.fill("draft-name", "first")
	b.fill("draft-value", "text")
	b.press("Save")
	b.await(says("outcome", "unchanged so far"))
	b.fill("draft-name", "second")
	(<-delayed).forward()
	b.await(says("notice", "first: Saved") + " && !" + says("outcome", "Saved") + " && " + hasDraft("text"))
	c.expectStored("first", "text", 1)
	c.expectStored("second", "", 0)
}
