package link

import (
	"fmt"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/health"
)

// quotas pause a process for a part of each period.
var quotas = []slowdown{bursts(90*ms, 100*ms), bursts(300*ms, 320*ms), bursts(300*ms, 500*ms), bursts(700*ms, 720*ms)}

func (m *member) throttle(s slowdown) {
	start := m.c.Now
	m.pause = func() time.Duration { return s.delay(m.c.Now - start) }
}

func TestOneMemberLacksCPU(t *testing.T) {
	for _, quota := range quotas {
		for faulty := range 2 {
			t.Run(fmt.Sprint("n", faulty+1, " ", quota.name), func(t *testing.T) {
				c := newCluster(t, lan)
				c.load(c.members[2].put(0), 10)
				m := c.members[faulty]
				m.throttle(quota)
				for range 70 {
					c.pass(100 * ms)
					c.expectHealthy(m)
					if v := m.signal.View(); v.Proxy != 0 {
						t.Fatalf("at %v: %+v", c.Now, v)
					}
				}
				s := c.members[2].group.Status()
				if m.degraded() != health.CPU || s.Leader == m.id || int(s.Term) != 2-faulty {
					t.Errorf("degraded by %v, and n%d leads term %d", m.degraded(), s.Leader, s.Term)
				}
			})
		}
	}
}

func TestAllMembersLackCPU(t *testing.T) {
	for _, quota := range quotas {
		t.Run(quota.name, func(t *testing.T) {
			c := newCluster(t, lan)
			c.load(c.members[2].put(0), 10)
			for _, m := range c.members {
				m.throttle(quota)
				c.pass(130 * ms)
			}
			for range 20 {
				c.pass(time.Second)
				c.expectHealthy(nil)
			}
			c.expectLeader(1, 1)
		})
	}
}

func TestOnePauseOfTheLeader(t *testing.T) {
	c := newCluster(t, lan)
	c.keepWriting()
	c.members[0].throttle(bursts(850*ms, time.Hour))
	c.pass(3 * time.Second)
	c.expectHealthy(nil)
	c.expectLeader(1, 1)
}
