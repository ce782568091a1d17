package process

import (
	"errors"
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestLossBetweenTwoReads: a member learns of its loss, and gets entries, right after the first read.
func TestLossBetweenTwoReads(t *testing.T) {
	var s host.Status
	change := func() { s.LastIndex = 1 }
	isEmpty, isReplacing := readLossState(
		func() host.Status { defer change(); return s },
		func() bool { defer change(); return s.LastIndex > 0 })
	if !isEmpty && !isReplacing {
		t.Error("the member takes itself for one that has lost nothing")
	}
}

// TestFailedMemberReportsLostDisk: it may be the only one that can stop the wiped peer.
func TestFailedMemberReportsLostDisk(t *testing.T) {
	h, err := host.Open(host.Config{
		FS: memfs.New(), Dir: "d", ID: 1, ClusterID: 1, Rand: rand.New(rand.NewPCG(1, 1)), Tick: time.Second,
		Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	members := raft.NewConfiguration(1, 2)
	members.Members[1].Incarnation = 7
	p := &Process{Host: h, config: Config{ManyGroups: true}}
	config := raft.Config{Configuration: members, HeartbeatTicks: 1, ElectionTicks: 10}
	if p.Members, err = h.Join(SoleGroup, config, unusedMachine{}); err != nil {
		t.Fatal(err)
	}
	h.BootstrappedTwice(2)
	if err := p.admit(2, 7); !errors.Is(err, transport.ErrUnknownSender) {
		t.Errorf("the listed directory: %v", err)
	}
	if err := p.admit(2, 8); condition.Of(err) != condition.OtherDirectory {
		t.Errorf("another directory: %v", err)
	}
}

// unusedMachine is the state machine of a group that applies nothing.
type unusedMachine struct{ host.Machine }

func (unusedMachine) Features() host.Features { return host.Features{} }
