package drill

import (
	"cmp"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/transport/memnet"
)

// component is what a slowdown delays.
type component string

const (
	walDisk     component = "wal"
	storeReads  component = "store-reads"
	storeWrites component = "store-writes"
	wholeDisk   component = "disk"
	logOutput   component = "log"
	peerLink    component = "link" // from the member to the next one, in both directions
)

// scope is where a slowdown occurs.
type scope string

const (
	onLeader   scope = "leader"
	onFollower scope = "follower"
	onReplica  scope = "replica"
	onAll      scope = "all"
)

const (
	// normalLatency is that of an fsync, a read, a log line, and a link in one direction.
	normalLatency = time.Millisecond
	faultLength   = 10 * time.Second
	// infinite is a factor with which nothing finishes until the fault or its burst ends.
	infinite = 1_000_000
)

// slowdown is the fault of a plan that has no steps.
type slowdown struct {
	Component component
	On        scope
	Factor    int
	// The component is slow during the first Burst of each Period. If they are zero, it is slow throughout.
	Burst, Period time.Duration `json:",omitzero"`
	Length        time.Duration `json:",omitzero"` // faultLength by default
}

func (s slowdown) String() string {
	text := fmt.Sprintf("%s on %s x%d", s.Component, s.On, s.Factor)
	if s.Factor == infinite {
		text = fmt.Sprintf("%s on %s stalled", s.Component, s.On)
	}
	if s.Burst > 0 {
		text += fmt.Sprintf(" for %v every %v", s.Burst, s.Period)
	}
	return text
}

func (s slowdown) latency() time.Duration { return time.Duration(s.Factor) * normalLatency }

// timing is the speed of a host's components. If it is nil, they take no time.
type timing struct {
	slowdown // zero on a healthy host
	since    time.Time
	delayed  atomic.Int64 // the number of operations
}

// remaining returns how much longer the component is slow without a break.
func (t *timing) remaining(c component) time.Duration {
	isOnDisk := c != logOutput && c != peerLink
	isAffected := c == t.Component || isOnDisk && t.Component == wholeDisk
	if !isAffected {
		return 0
	}
	elapsed, length := time.Since(t.since), cmp.Or(t.Length, faultLength)
	burst, period := cmp.Or(t.Burst, length), cmp.Or(t.Period, length)
	return max(min(burst-elapsed%period, length-elapsed), 0)
}

// wait sleeps for an operation that normally takes so long. One that the page cache absorbs waits only for a stall.
func (t *timing) wait(c component, normal time.Duration) {
	if t == nil {
		return
	}
	extra := t.remaining(c)
	if extra > 0 && t.Factor != infinite {
		extra = min(extra, time.Duration(t.Factor-1)*normal)
	}
	if extra > 0 {
		t.delayed.Add(1)
	}
	time.Sleep(normal + extra)
}

// link returns the current state of the link to the next member.
func (t *timing) link() memnet.Link {
	if t == nil || t.remaining(peerLink) == 0 {
		return memnet.Link{Delay: normalLatency}
	}
	t.delayed.Add(1)
	if t.Factor == infinite {
		return memnet.Link{Delay: normalLatency, Down: true}
	}
	return memnet.Link{Delay: t.latency()}
}

// waitForDisk sleeps for a file operation.
func (p *process) waitForDisk(a access, path string, normal time.Duration) {
	if p != nil {
		p.host.timing.Load().wait(componentOf(a, path), normal)
	}
}

func componentOf(a access, path string) component {
	path = strings.Replace(path, "/data/member/", "/data/", 1)
	isIn := func(dir string) bool { return strings.Contains(path+"/", "/data/"+dir+"/") }
	switch {
	case isIn("wal"):
		return walDisk
	case isIn("store") && a == reads:
		return storeReads
	case isIn("store"):
		return storeWrites
	}
	return wholeDisk
}

// slowLog is the standard error of a process.
type slowLog struct{ *process }

func (l slowLog) Write(b []byte) (int, error) {
	l.host.timing.Load().wait(logOutput, normalLatency)
	return l.stderr.Write(b)
}
