package drill

import (
	"strings"
	"testing"
	"time"
)

func TestNoAutoReroute(t *testing.T) {
	s := slowdown{Component: walDisk, On: onLeader, Factor: 200, Length: time.Hour}
	checkPlan(t, plan{Seed: *first, Members: 3, NoReroute: true, Slow: &s})
}

func hasForwarded(h *host) bool { return strings.Contains(h.server.String(), "started forwarding") }

// slowDownWithoutReroute checks what --auto-reroute=false turns off, and what it does not.
func (d *drill) slowDownWithoutReroute(s slowdown) {
	d.pace, d.faulty = tick, true
	slow, _ := d.leadership()
	slow.timing.Store(&timing{slowdown: s, since: time.Now()})
	d.expectLeader(slow)
	found := summarize(d.doctor())
	if !strings.Contains(slow.server.String(), "is degraded") || !strings.Contains(found, "disk of "+slow.name) {
		d.fail(greenIsTrue, "%s does not report its slow disk:%s", slow, found)
	}
	if hasForwarded(slow) || strings.Contains(found, "forwards") {
		d.fail(staysLocal, "%s forwards requests:%s", slow, found)
	}

	chosen, preferred := d.after(slow), d.after(d.after(slow))
	d.moveLeader(chosen)
	d.expectLeader(chosen)
	d.command("members", "priority", slow.name, "2")
	d.command("members", "priority", preferred.name, "1")
	d.expectLeader(preferred)

	slow.flags = []string{"--auto-reroute=true"}
	slow.timing.Store(nil)
	d.restart(slow)
	d.expectLeader(slow)
	slow.timing.Store(&timing{slowdown: slowdown{Component: walDisk, Factor: infinite}, since: time.Now()})
	d.sleep(recoveryMax)
	if d.write(slow) == nil || !hasForwarded(slow) {
		d.fail(masked, "no member serves as the proxy of %s", slow)
	}
}

// expectLeader leaves time for a transfer first.
func (d *drill) expectLeader(want *host) {
	d.sleep(2 * recoveryMax)
	if leader, _ := d.leadership(); leader != want {
		d.fail(staysLocal, "%s leads instead of %s", leader, want)
	}
}
