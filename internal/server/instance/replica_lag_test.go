package instance

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/diagnosis/diskprobe"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/grpcjson"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/platform"
)

func TestReplicaLag(t *testing.T) { simulate(t, testReplicaLag) }

func testReplicaLag(t *testing.T) {
	voter := startInitialMember(t, nil)
	down, running := voter.joinReplica(t), voter.joinReplica(t)
	time.Sleep(3 * time.Second)
	down.Close()
	time.Sleep(10 * time.Second)
	caller{t, voter.conn}.mustCall("Put", `key: "k"`)
	time.Sleep(5 * time.Second)

	var d diagnosis.Diagnosis
	if err := grpcjson.Call(t.Context(), running.conn, diagnosis.MethodDiagnose, struct{}{}, &d); err != nil {
		t.Fatal(err)
	}
	members := map[uint64]diagnosis.MemberState{}
	for _, m := range d.Members {
		members[uint64(m.ID)] = m
	}
	behind, current := members[down.config.ID], members[running.config.ID]
	if lag := behind.Replica.Lag; lag.Entries != 1 || lag.Seconds < 4 || lag.Seconds > 6 || lag.AtLeast {
		t.Errorf("the lag of %s is %+v", behind.Name, lag)
	}
	expectText(t, current.State+" "+current.Replica.Summary, "replica 0 s")
	expectText(t, d.Takeover.Summary, "lose nothing: "+running.config.Name)
	expectText(t, d.Takeover.Summary, "it may lose more")
	expectText(t, running.Metrics.Text(), "balsa_is_replica 1")
	expectText(t, voter.Metrics.Text(), "balsa_takeover_loss_entries 0")

	running.Close()
	time.Sleep(5 * time.Second)
	if strings.Contains(voter.Metrics.Text(), "balsa_takeover_loss") {
		t.Error("the loss has a value, although no replica is running")
	}
}

func TestReplicaWithNearlyFullDisk(t *testing.T) { simulate(t, testReplicaWithNearlyFullDisk) }

func testReplicaWithNearlyFullDisk(t *testing.T) {
	const total = 1 << 40
	voter := startInitialMember(t, nil)
	config := voter.add(t, true)
	config.Replica = true
	prepared := newTestRun(t, config)
	var used atomic.Int64
	prepared.Disk.Dir = t.TempDir()
	prepared.Disk.Measure = func(string) (platform.DiskSpace, error) {
		return platform.DiskSpace{Free: total - used.Load(), Total: total}, nil
	}
	s := openRun(t, prepared, func(st part.Store) part.Store { return st })
	isReady := func() bool { return strings.HasPrefix(s.readiness(t), "200") }
	eventually(t, "the replica", isReady)

	used.Store(total - diskprobe.ReserveBytesMax/2)
	time.Sleep(3 * time.Second)
	expectText(t, s.readiness(t), "200 OK")
	caller{t, s.conn}.mustCall("Put", `key: "k"`)
	caller{t, voter.conn}.mustCall("Put", `key: "k"`)
}
