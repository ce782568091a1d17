package drill

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// reportPrefix starts the report in the output of a scenario's process.
const reportPrefix = "REPORT: "

// report is what the clients of one run have seen.
type report struct {
	Results map[string]result
	Leaders []int // at each event, as in event.Member
	// HasRerouted means that a member has forwarded, or the leader has changed.
	HasRerouted bool
}

func (r report) String() string {
	failed := filter(slices.Collect(maps.Values(r.Results)), func(r result) bool { return r.Error != "" })
	return fmt.Sprintf("%d of %d fail", len(failed), len(r.Results))
}

// result is that of a call, or the failure of a lease or a stream. Times are since the start of the scenario.
type result struct {
	Kind, Error string
	Sent, Ended time.Duration
	Deadline    time.Duration // after Sent; zero unless it is a call
}

const (
	// serverTimeout ends a read or a write, whatever its deadline.
	serverTimeout = 7 * time.Second
	// jitter is by how much a call's latency differs between equal runs: heartbeats and retries have other phases.
	jitter = 2 * tick
	// slowerMax also covers the link's queue, in which forwarded responses delay the entries that a read waits for.
	slowerMax = jitter + 3*tick
)

// hasTimedOut is false for a call that was interrupted, whatever its error says.
func (r result) hasTimedOut() bool {
	took := r.Ended - r.Sent
	return r.Deadline > 0 && (took >= r.Deadline || took >= serverTimeout && took < serverTimeout+tick)
}

// comparison has the runs of a scenario with --auto-reroute off and on.
type comparison struct {
	scenario
	off, on report
}

// regressions returns the names of what fails or is slow only with the setting on, the earliest first.
func (c comparison) regressions() (names []string, allowed int) {
	for name, on := range c.on.Results {
		switch off := c.off.Results[name]; {
		case off.Error != "" || on.Error == "" && !isMuchSlower(off, on):
		case c.waitedToBeMonotonic(on) || c.stayedWithProxy(off, on):
			allowed++
		case on.Error == "":
			names = append(names, name)
		case on.hasTimedOut() && (wasClose(off, on) || c.hadOtherLeader(on) || !c.on.HasRerouted):
			allowed++
		default:
			names = append(names, name)
		}
	}
	slices.SortFunc(names, func(a, b string) int { return cmp.Compare(c.on.Results[a].Ended, c.on.Results[b].Ended) })
	return names, allowed
}

func isMuchSlower(off, on result) bool { return on.isLargeRead() && on.Ended > off.Ended+slowerMax }

// waitedToBeMonotonic reports whether a serializable read ended no later than a pause. The member's clients had seen
// newer state through the proxy, so its own state could not serve the read, and the thin link was saturated.
func (c comparison) waitedToBeMonotonic(on result) bool {
	overlaps := func(e event) bool {
		return e.Slow.Factor == infinite && e.At < on.Sent && on.Ended <= e.At+e.Slow.Length+slowerMax
	}
	isSerializable := strings.Contains(on.Kind, "serializable")
	return c.ThinLink != nil && isSerializable && slices.ContainsFunc(c.Events, overlaps)
}

// stayedWithProxy reports whether a stream was late by no more than the time that the thin link needs for it. Once its
// first part has come from the proxy, the member cannot serve the rest: see docs/operate/slow-members.md.
func (c comparison) stayedWithProxy(off, on result) bool {
	if c.ThinLink == nil || on.Kind != largeStreamKind || on.Error != "" {
		return false
	}
	transfer := largeBytes * time.Second / time.Duration(c.ThinLink.BytesPerSecond)
	return on.Ended <= off.Ended+slowerMax+transfer
}

// wasClose reports whether a call succeeded at about the time at which it timed out in the other run.
func wasClose(off, on result) bool { return (on.Ended - off.Ended).Abs() <= jitter }

// hadOtherLeader reports whether a call timed out while the cluster replaced a leader that, in the other run, was a
// follower. Who leads after a transfer is chance, and any call waits for a slow leader until recoveryMax.
func (c comparison) hadOtherLeader(on result) bool {
	for i, e := range c.Events {
		hitsOnlyThisLeader := e.affects(c.on.Leaders[i]) && c.on.Leaders[i] != c.off.Leaders[i]
		if hitsOnlyThisLeader && e.At < on.Ended && on.Ended <= e.At+recoveryMax {
			return true
		}
	}
	return false
}

func (e event) affects(member int) bool {
	return member == e.Member || e.Slow.Component == peerLink && member == (e.Member+1)%3
}

// describe lists the first failure of each kind and error. With -logs, it lists all.
func (c comparison) describe(names []string) string {
	var text strings.Builder
	listed := map[string]bool{}
	for _, name := range names {
		on := c.on.Results[name]
		if listed[on.Kind+on.Error] && !*showLogs {
			continue
		}
		listed[on.Kind+on.Error] = true
		why := cmp.Or(on.Error, "it succeeds too late")
		fmt.Fprintf(&text, "\n%s: fails at %v: %s", name, on.Ended.Round(time.Millisecond), why)
		if off, has := c.off.Results[name]; has {
			fmt.Fprintf(&text, " (off: succeeds at %v)", off.Ended.Round(time.Millisecond))
		}
	}
	return text.String()
}
