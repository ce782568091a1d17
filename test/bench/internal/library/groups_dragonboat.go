package library

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/statemachine"

	"github.com/balsa-raft/balsa/test/bench/internal/load"
)

// startDragonboatGroups starts three hosts with n groups. They use dragonboat's default log store, which all groups
// share. tan is faster for one group, but would give each group its own file and its own sync.
func startDragonboatGroups(dir string, n int) (*group, error) {
	quietDragonboat()
	c := &dragonboatCluster{}
	writes, err := c.startGroups(dir, n)
	if err != nil {
		return nil, errors.Join(err, c.close())
	}
	return &group{write: roundRobin(writes), applied: c.applied, close: c.close}, nil
}

func (c *dragonboatCluster) startGroups(dir string, n int) ([]func(context.Context, []byte) error, error) {
	members, err := dragonboatMembers()
	if err != nil {
		return nil, err
	}
	for id := range uint64(3) {
		m, err := dragonboat.NewNodeHost(config.NodeHostConfig{
			NodeHostDir: filepath.Join(dir, fmt.Sprint(id+1)), RTTMillisecond: 100, RaftAddress: members[id+1],
		})
		if err != nil {
			return nil, err
		}
		c.members, c.machines = append(c.members, m), append(c.machines, dragonboatMachine{new(atomic.Uint64)})
	}
	err = load.ForEach(n*len(c.members), joinConcurrency, func(i int) error {
		host := i % len(c.members)
		return c.members[host].StartReplica(members, false,
			func(_, _ uint64) statemachine.IStateMachine { return c.machines[host] },
			config.Config{ShardID: uint64(i/len(c.members)) + 1, ReplicaID: uint64(host) + 1, ElectionRTT: 10,
				HeartbeatRTT: 1, CheckQuorum: true})
	})
	if err != nil {
		return nil, err
	}
	writes := make([]func(context.Context, []byte) error, n)
	for i := range writes {
		leader, err := c.leaderOf(uint64(i) + 1)
		if err != nil {
			return nil, err
		}
		writes[i] = dragonboatWriteTo(leader, uint64(i)+1)
	}
	return writes, nil
}
