package host

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/host/queue"
)

// TestStepInline: a goroutine that brings the shard its only work steps it inline. Otherwise the shard's goroutine is
// woken.
func TestStepInline(t *testing.T) {
	m := newCluster(t, 1).startAll().elect(1)
	s := m.host.shardState()
	stepped := func() bool { return !m.host.writer.Idle() }
	woken := func() bool {
		defer m.work()
		return len(s.inbox.Woken()) > 0
	}
	propose := func(what string, stepsAtOnce bool) {
		t.Helper()
		for len(s.inbox.Woken()) > 0 {
			<-s.inbox.Woken()
		}
		m.propose(what)
		expect(t, what+": stepped", stepped(), stepsAtOnce)
		expect(t, what+": the goroutine is woken", woken(), !stepsAtOnce)
		m.work()
	}

	propose("before the goroutines run", false)
	s.allowInline(func() time.Duration { return m.now })
	propose("alone", true)
	s.stepping.Lock()
	propose("while another steps", false)
	s.stepping.Unlock()
	propose("alone again", true)

	m.stalled[PartApplier] = true
	m.propose("first")
	m.work()
	m.stalled[PartApplier] = false
	propose("not alone", false)
	s.allowInline(nil)
	propose("when the goroutines have ended", false)
}

// TestYield: commands that arrive while callers are notified of their outcomes do not wake the shard, and wait only for
// those callers.
func TestYield(t *testing.T) { synctest.Test(t, testYield) }

func testYield(t *testing.T) {
	m := newCluster(t, 1).startAll().elect(1)
	notified := func() bool {
		_, _, is := m.host.shard.inbox.Peek()
		return is
	}
	var late *Proposal
	yields := 0
	m.host.applier.yield = func() {
		yields++
		late = m.propose("late")
		expect(t, "the shard is woken by what comes meanwhile", notified(), false)
	}
	for i := range 2 * yieldEvery {
		m.propose(fmt.Sprint(i))
	}
	m.step(PartShard)
	m.step(PartWriter)
	m.step(PartWriter)
	m.step(PartShard)
	m.step(PartApplier)
	expect(t, "yields", yields, 2)
	expect(t, "the shard is woken in the end", notified(), true)
	m.host.applier.yield = nil
	m.work()
	expect(t, "what came meanwhile", m.outcome(late), fmt.Sprintf("applied at %d", m.group.Status().LastIndex))

	yields = 0
	m.host.applier.yield = func() {
		yields++
		time.Sleep(yieldTime * 3 / 4) // others keep the CPUs busy
	}
	m.host.applier.yieldToCallers(10 * yieldEvery)
	expect(t, "yields that take long", yields, 2)
}

// TestCrash: a step that panics crashes the process, even in the goroutine of a caller that recovers from panics.
func TestCrash(t *testing.T) {
	proctest.Require(t)
	const mark = "BALSA_TEST_CRASH"
	if os.Getenv(mark) != "" {
		s := &Shard{host: &Host{}, inbox: queue.NewInbox[input]()}
		s.allowInline(func() time.Duration { panic("the step is broken") })
		func() {
			defer func() { recover() }()
			s.stepInline()
		}()
		return
	}
	c := exec.Command(os.Args[0], "-test.run=^TestCrash$")
	c.Env = append(os.Environ(), mark+"=1")
	out, err := c.CombinedOutput()
	if err == nil || !strings.Contains(string(out), "panic: the step is broken") ||
		!strings.Contains(string(out), "TestCrash") {
		t.Errorf("the process exits with %v, and prints: %s", err, out)
	}
}

// TestPanicLeavesTheShard: a step that panics in the shard's own goroutine must crash the process. A member that hung
// instead would keep its connections, and would not be restarted.
func TestPanicLeavesTheShard(t *testing.T) {
	s := &Shard{host: &Host{}, tick: time.Second} // without an inbox its first step panics
	left := make(chan any)
	go func() {
		defer func() { left <- recover() }()
		s.run(time.Now())
	}()
	select {
	case r := <-left:
		if r == nil {
			t.Error("no step has panicked")
		}
	case <-time.After(20 * time.Second):
		t.Error("the panic hangs")
	}
}
