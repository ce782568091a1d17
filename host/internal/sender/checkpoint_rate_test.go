package sender

import (
	"syscall"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
)

// largeCheckpoint has one file, whose content does not matter.
type largeCheckpoint struct{ checkpoint.Checkpoint }

func (largeCheckpoint) Files() []checkpoint.File {
	return []checkpoint.File{{Name: "a", Size: 1 << 30}}
}
func (largeCheckpoint) Open(checkpoint.File) (checkpoint.Content, error) { return anyContent{}, nil }

type onFullDisk struct{ checkpoint.Checkpoint }

func (onFullDisk) Err() error { return syscall.ENOSPC }
func (onFullDisk) Close()     {}

type anyContent struct{}

func (anyContent) ReadAt(b []byte, _ int64) (int, error) { return len(b), nil }
func (anyContent) Close() error                          { return nil }

func TestCheckpointRate(t *testing.T) {
	for _, test := range []struct {
		peer                     raft.Member
		followsDiscard, isCapped bool
	}{
		{raft.Member{ID: 2, Target: raft.Learner, Data: health.ReplicaLabel}, false, true},
		{raft.Member{ID: 2, Target: raft.Learner, Data: health.ReplicaLabel}, true, false},
		{raft.Member{ID: 2, Target: raft.Voter, Data: health.ReplicaLabel}, false, false},
		{raft.Member{ID: 2, Target: raft.Learner}, false, false},
	} {
		m := sending(t)
		m.configuration.Members, m.sender.config.ChunkBytes = []raft.Member{test.peer}, 1<<20
		source, err := checkpoint.NewSource(checkpoint.Header{}, largeCheckpoint{})
		noError(t, err)
		if test.followsDiscard {
			pinned := &checkpoint.Source{Checkpoint: onFullDisk{}}
			m.sender.prepared = []*outgoing{{group: m.group, source: pinned}}
		}
		st := m.sender.streams[0]
		st.outgoing, st.file = &outgoing{source: source}, checkpointFile{source, snapshot.Meta{Index: 5}}
		for now := time.Second; now < 3*time.Second; now += time.Millisecond {
			m.acknowledge(st.sent)
			m.step(now)
		}
		const limit = 2 * snapshotBytesPerSecond
		if st.sent < limit*9/10 || (st.sent < limit*11/10) != test.isCapped {
			t.Errorf("%+v got %d bytes in two seconds", test.peer, st.sent)
		}
	}
}
