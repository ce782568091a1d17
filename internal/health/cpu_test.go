package health

import (
	"testing"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

func TestLackOfCPU(t *testing.T) {
	type members = *[3]member
	for _, row := range []struct {
		name  string
		fault func(members) // in addition to the last member's scheduling delay
		want  Component
		proxy raft.NodeID
	}{
		{"alone", func(members) {}, CPU, 0},
		{"an overloaded machine", func(m members) { m[0].late, m[1].late = 5*ms, 20*ms }, None, 0},
		{"its reads are late too", func(m members) { m[2].read = 400 * ms }, CPU, 0},
		{"its applier falls behind", func(m members) { m[2].unapplied = 1 }, CPU, 0},
		{"its disk stalls", func(m members) { m[2].read = time.Minute }, StoreRead, 1},
	} {
		t.Run(row.name, func(t *testing.T) {
			c := newCluster()
			m := &c.members[2]
			m.late = 90 * ms
			row.fault(&c.members)
			c.pass(2 * time.Second)
			c.expectProxy(t, row.proxy, 5*time.Second)
			if m.view.Self.Degraded != row.want {
				t.Errorf("%+v, want %v", m.view.Self, row.want)
			}
			if row.want == CPU && !m.own.IsUnfit {
				t.Error("the leader would return leadership for a priority")
			}
			m.late, m.read, m.unapplied = 0, 0, 0
			c.pass(5 * time.Second)
			if m.view.Self.Degraded != None {
				t.Errorf("after the fault: %+v", m.view.Self)
			}
		})
	}
}

func TestSinglePausesAreNoLackOfCPU(t *testing.T) {
	c := newCluster()
	m := &c.members[2]
	for range 10 {
		m.late = 0
		c.pass(3 * time.Second)
		m.late = time.Minute
		c.pass(100 * ms)
		if s := m.view.Self; s.Degraded != None || s.Stalled != None {
			t.Fatalf("at %v: %+v", c.now, s)
		}
	}
}

func TestMemberThatLacksCPUIsTheLastProxy(t *testing.T) {
	c := forwardingCluster(t)
	c.members[2].read, c.members[0].late = time.Minute, 65*ms
	c.pass(5 * time.Second)
	c.expectProxy(t, 2, time.Second)
	c.members[1].read = time.Minute
	c.pass(400 * ms)
	c.expectProxy(t, 1, time.Second)
}
