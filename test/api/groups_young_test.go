package api_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/transport/memnet"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestYoungGroupsLosePower: all hosts lose power, with groups at every stage of their bootstrap. A host that has stored
// anything for a group can rejoin it by ID alone.
func TestYoungGroupsLosePower(t *testing.T) {
	withSolo(t, func(t *testing.T, g *soloCluster) {
		const groups = 24
		f := &fleet{t: t, members: servers(1, 2, 3), hosts: make([]*balsa.Host, 3)}
		start := func() {
			for i, m := range f.members {
				f.start(i, func(c *balsa.Config) { *c = g.config(m.ID, false); c.Members = f.members })
				h := f.hosts[i]
				t.Cleanup(func() { h.Abort() })
			}
		}
		for _, link := range [][2]string{{"1", "2"}, {"1", "3"}, {"2", "3"}} {
			g.net.BothWays(link[0], link[1], memnet.Link{Delay: 2 * time.Millisecond})
		}
		start()
		time.Sleep(3 * time.Second)
		var last member
		for id := range balsa.GroupID(groups) {
			last = f.joinAll(balsa.GroupIDMax - id)[0]
			time.Sleep(time.Millisecond)
		}
		for i, m := range f.members {
			g.disks[m.ID] = g.disks[m.ID].Crash(memfs.CrashConfig{})
			f.hosts[i].Abort()
		}
		if !errors.Is(last.Err(), balsa.ErrClosed) && !errors.Is(last.Err(), balsa.ErrFailed) {
			t.Errorf("a node of a host that was aborted says %v", last.Err())
		}
		start()
		var all []member
		for id := balsa.GroupIDMax; id > balsa.GroupIDMax-groups; id-- {
			for i, h := range f.hosts {
				config := balsa.GroupConfig{ID: id}
				if !slices.Contains(h.Groups(), id) {
					config.Members = f.members
				}
				all = append(all, f.join(i, config))
			}
		}
		for i, m := range all {
			m.add(t, 1, i%3+1)
		}
		f.hosts[0].Abort()
		if folder, err := host.ReadDataDir(g.disks[1], "data"); err != nil || len(folder.Groups) != groups+1 {
			t.Errorf("the directory has %d groups: %v", len(folder.Groups), err)
		}
	})
}

// TestJoinedTwice: the error names the group by its ID, as the log does.
func TestJoinedTwice(t *testing.T) {
	f := newFleet(t, 1)
	first := f.joinAll(42)[0]
	_, err := balsa.StartGroup(t.Context(), f.hosts[0], balsa.GroupConfig{ID: 42}, &adder{})
	if !errors.Is(err, host.ErrJoined) || !strings.Contains(err.Error(), "group 42;") {
		t.Errorf("the second Join: %v", err)
	}
	first.add(t, 1, 1)
}
