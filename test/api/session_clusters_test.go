package api_test

import (
	"bytes"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

type adderNode = balsa.Node[int, int]

func openAdders(t *testing.T, configs ...balsa.Config) (nodes []*adderNode) {
	t.Helper()
	for _, c := range configs {
		nodes = append(nodes, started(balsa.Open(t.Context(), c, &adder{}))(t))
	}
	return nodes
}

func abortAll(nodes ...*adderNode) {
	for _, n := range nodes {
		n.Abort()
	}
}

// registerClients registers n sessions, and returns the ID of the first command of each.
func registerClients(t *testing.T, node *adderNode, n int) (ids []balsa.RequestID) {
	t.Helper()
	for range n {
		id := orFatal(node.RegisterSession(simulatedMinute(t)))(t)
		if id >= 1<<53 {
			t.Fatalf("JavaScript cannot hold the session ID %d", id)
		}
		ids = append(ids, balsa.RequestID{Session: id, Serial: 1})
	}
	return ids
}

// expectExpired registers more new clients than there are old ones. Every call with an old ID must fail, and must
// leave the new sessions and the state as they are.
func expectExpired(t *testing.T, node *adderNode, old []balsa.RequestID) {
	t.Helper()
	ctx, results := simulatedMinute(t), map[balsa.RequestID]balsa.Result[int]{}
	for _, id := range registerClients(t, node, 3*len(old)) {
		results[id] = orFatal(node.ProposeOnce(ctx, id, 1))(t)
	}
	sum := orFatal(node.Propose(ctx, 0))(t).Value
	for _, id := range old {
		resumed := orFatal(node.ResumeSession(balsa.SessionState{ID: id.Session, Wanted: 1, Next: 2}))(t)
		var errs [4]error
		_, errs[0] = node.ProposeOnce(ctx, id, 100)
		_, errs[1] = orFatal(resumed.Retry(1, 100))(t).Propose(ctx)
		_, errs[2] = resumed.Propose(ctx, 100)
		_, errs[3] = node.ProposeOnce(ctx, balsa.RequestID{Session: id.Session, Serial: 9}, 100)
		for i, err := range errs {
			if !errors.Is(err, balsa.ErrSessionExpired) || balsa.Retryable(err) {
				t.Fatalf("call %d in the old session %d: %v", i, id.Session, err)
			}
		}
		if err := errors.Join(node.EndSession(ctx, id.Session), resumed.End(ctx)); err != nil {
			t.Fatal(err)
		}
	}
	for id, first := range results {
		if again, err := node.ProposeOnce(ctx, id, 1); err != nil || again != first {
			t.Fatalf("a retry in the new session %d: %+v, %v; want %+v", id.Session, again, err, first)
		}
	}
	if now := orFatal(node.Propose(ctx, 0))(t).Value; now != sum {
		t.Errorf("the sum has changed from %d to %d", sum, now)
	}
}

// expectSurvivor checks the session whose first command has added 7 to an empty state.
func expectSurvivor(t *testing.T, node *adderNode, id balsa.RequestID) {
	t.Helper()
	ctx := simulatedMinute(t)
	if r, err := node.ProposeOnce(ctx, id, 7); err != nil || r.Value != 7 {
		t.Errorf("the retry in a session that has survived: %+v, %v", r, err)
	}
	sum := orFatal(node.Propose(ctx, 0))(t).Value
	id.Serial = 5000 // the lost cluster has applied those in between
	if r, err := node.ProposeOnce(ctx, id, 2); err != nil || r.Value != sum+2 {
		t.Errorf("a new command in a session that has survived: %+v, %v; want %d", r, err, sum+2)
	}
}

func startSurvivor(t *testing.T, node *adderNode) balsa.RequestID {
	t.Helper()
	id := registerClients(t, node, 1)[0]
	orFatal(node.ProposeOnce(simulatedMinute(t), id, 7))(t)
	return id
}

// TestSessionsOfAnUnrelatedCluster: two clusters are bootstrapped alike, so they use the same log indexes.
func TestSessionsOfAnUnrelatedCluster(t *testing.T) {
	for name, bootstrap := range map[string]func(*testing.T) *adderNode{
		"one member":    func(t *testing.T) *adderNode { return openAdders(t, configsInMemory(1)...)[0] },
		"three members": func(t *testing.T) *adderNode { return openAdders(t, configsInMemory(3)...)[0] },
		"a member has never started": func(t *testing.T) *adderNode {
			configs := configsInMemory(3)
			configs[0].UnsafeBootstrap, configs[1].UnsafeBootstrap = true, true
			return openAdders(t, configs[:2]...)[0]
		},
		"a member is down, and the others have restarted": func(t *testing.T) *adderNode {
			configs := configsInMemory(3)
			nodes := openAdders(t, configs...)
			orFatal(nodes[2].Propose(simulatedMinute(t), 0))(t)
			for range 2 {
				abortAll(nodes...)
				nodes = openAdders(t, configs[:2]...)
			}
			return nodes[0]
		},
		"a member has joined while another is down": func(t *testing.T) *adderNode {
			configs := configsInMemory(4)
			joiner := configs[0].Members[3]
			for i := range configs {
				configs[i].Members = configs[i].Members[:3]
			}
			nodes := openAdders(t, configs[:3]...)
			orFatal(nodes[2].Propose(simulatedMinute(t), 0))(t)
			nodes[2].Abort()
			configs[3].Members, configs[3].Join, configs[3].Listen = nil, configs[0].Cluster(), joiner.Address
			joined := openAdders(t, configs[3])[0]
			joiner.Learner = true
			if err := nodes[0].AddMember(simulatedMinute(t), joiner); err != nil {
				t.Fatal(err)
			}
			return joined
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				old := registerClients(t, bootstrap(t), 10)
				expectExpired(t, bootstrap(t), old)
			})
		})
	}
}

// TestSessionsAfterAForce: the forced member was down while clients registered.
func TestSessionsAfterAForce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		configs := configsInMemory(3)
		nodes := openAdders(t, configs...)
		survivor := startSurvivor(t, nodes[2])
		nodes[2].Abort()
		old := registerClients(t, nodes[0], 10)
		abortAll(nodes...)
		orFatal(balsa.ForceNewCluster(t.Context(), configs[2], true))(t)
		forced := openAdders(t, configs[2])[0]
		expectExpired(t, forced, old)
		expectSurvivor(t, forced, survivor)
	})
}

// TestSessionsAfterARevert: a sole member starts on an older copy of its data directory, and cannot tell.
func TestSessionsAfterARevert(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := configsInMemory(1)[0]
		node := openAdders(t, config)[0]
		survivor := startSurvivor(t, node)
		config.FS = config.FS.(*memfs.FS).KillClone()
		old := registerClients(t, node, 10)
		node.Abort()
		node = openAdders(t, config)[0]
		expectExpired(t, node, old)
		expectSurvivor(t, node, survivor)
	})
}

// TestSessionsAfterASecondRestore: two restores of one backup on the same three members start at the same index.
func TestSessionsAfterASecondRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := openAdders(t, configsInMemory(1)...)[0]
		survivor := startSurvivor(t, source)
		var backup bytes.Buffer
		orFatal(source.Backup(t.Context(), &backup, balsa.Linearizable))(t)
		restore := func() *adderNode {
			configs := configsInMemory(3)
			for _, c := range configs {
				orFatal(balsa.Restore(c, bytes.NewReader(backup.Bytes())))(t)
			}
			return openAdders(t, configs...)[0]
		}
		old := append(registerClients(t, source, 2), registerClients(t, restore(), 10)...)
		second := restore()
		expectExpired(t, second, old)
		expectSurvivor(t, second, survivor)
	})
}

// TestSessionsOfARemovedGroup: while a host is down, a group is removed, and created again on another host.
func TestSessionsOfARemovedGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, configs := simulatedMinute(t), configsInMemory(3)
		var hosts []*balsa.Host
		for _, c := range configs {
			hosts = append(hosts, started(balsa.OpenHost(ctx, c))(t))
		}
		create := func(i int) *adderNode {
			group := balsa.GroupConfig{ID: 7, Members: configs[i].Members[i : i+1]}
			return started(balsa.StartGroup(ctx, hosts[i], group, &adder{}))(t)
		}
		first := create(0)
		orFatal(first.Propose(ctx, 0))(t)
		hosts[2].Abort()
		old := registerClients(t, first, 10)
		if err := hosts[0].Remove(7); err != nil {
			t.Fatal(err)
		}
		expectExpired(t, create(1), old)
	})
}
