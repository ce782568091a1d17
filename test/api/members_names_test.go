package api_test

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

func TestMemberNamesSurvive(t *testing.T) {
	withNamedCluster(t, 4, func(t *testing.T, c *namedCluster) {
		want := c.all[:3]
		want[0].Data, want[1].Priority = "updated", 1
		c.check(c.nodes[1].AddMember(c.ctx, balsa.Member{ID: 1, Data: "updated"}))
		unnamed := []balsa.Member{{ID: 1}, {ID: 2, Priority: 1}, {ID: 3}}
		c.check(c.nodes[0].ChangeMembers(c.ctx, balsa.Change{Members: unnamed}))
		c.expect(0, want...)

		// A lost data directory.
		c.nodes[0].Abort()
		c.configs[0].FS, c.configs[0].AutoReplace = memfs.New(), true
		c.start(0)
		time.Sleep(10 * time.Second)
		c.expect(0, want...)

		// A restart from a snapshot at another address, while a new server never starts.
		never := c.background(func() error { return c.nodes[1].AddMember(c.ctx, c.all[3]) })
		_, err := c.nodes[0].Compact(c.ctx)
		c.check(err)
		c.nodes[0].Abort()
		want[0].Address = "127.0.0.1:27399"
		c.configs[0].Listen, c.configs[0].Advertise = want[0].Address, want[0].Address
		c.start(0)
		time.Sleep(10 * time.Second)
		expectMembers(t, c.nodes[0].Status().Members[:3], want)
		c.check(c.nodes[0].RemoveMember(c.ctx, 4))
		<-never

		var file bytes.Buffer
		backup, err := c.nodes[0].Backup(c.ctx, &file, balsa.Linearizable)
		c.check(err)
		expectMembers(t, backup.Members, want)
		restored := balsa.Config{Dir: "data", FS: memfs.New(), ID: 1, Members: backup.Members}
		_, err = balsa.Restore(restored, &file)
		c.check(err)
		restored.Members = nil
		folder, err := balsa.InspectDataDir(restored)
		c.check(err)
		expectMembers(t, folder.Members, want)

		for _, n := range c.nodes[:3] {
			n.Abort()
		}
		_, err = balsa.ForceNewCluster(c.ctx, c.configs[0], true)
		c.check(err)
		folder, err = balsa.InspectDataDir(c.configs[0])
		c.check(err)
		expectMembers(t, folder.Members, want[:1])
	})
}

func TestMemberNamesInGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, configs := simulatedMinute(t), namedConfigs(2)
		all := configs[0].Members
		group := balsa.GroupConfig{ID: 7, Members: all[:1]}
		var nodes []*balsa.Node[int, int]
		for _, config := range configs {
			h := started(balsa.OpenHost(ctx, config))(t)
			expectMembers(t, h.Status().Hosts, all)
			nodes = append(nodes, started(balsa.StartGroup(ctx, h, group, &adder{}))(t))
			group.Members, group.Join = nil, group.Cluster()
		}
		if err := nodes[0].AddMember(ctx, balsa.Member{ID: 2}); err != nil {
			t.Fatal(err)
		}
		expectMembers(t, nodes[0].Status().Members, all)
	})
}
