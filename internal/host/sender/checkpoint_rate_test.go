package sender

import (
	"syscall"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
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

type fixedRatio struct {
	checkpoint.Compressor
	ratio int
}

func (c fixedRatio) Compress(_, chunk []byte) []byte { return chunk[:len(chunk)/c.ratio] }

var readReplica = raft.Member{ID: 2, Target: raft.Learner, Data: health.ReplicaLabel}

// sendingCheckpoint returns a member whose only stream is a large checkpoint for peer.
func sendingCheckpoint(t *testing.T, peer raft.Member) (*member, *stream) {
	m := sending(t)
	m.configuration.Members, m.sender.config.ChunkBytes = []raft.Member{peer}, 1<<20
	source, err := checkpoint.NewSource(checkpoint.Header{}, largeCheckpoint{})
	noError(t, err)
	st := m.sender.streams[0]
	st.outgoing, st.file = &outgoing{source: source}, checkpointFile{source, snapshot.Meta{Index: 5}}
	return m, st
}

// rateOf returns the bytes of the checkpoint that a stream sends per second, in multiples of the rate of snapshots.
func (m *member) rateOf(st *stream) float64 {
	for now := time.Second; now < 3*time.Second; now += time.Millisecond {
		m.acknowledge(st.sent)
		m.step(now)
	}
	return float64(st.sent) / 2 / snapshotBytesPerSecond
}

func (m *member) discardCheckpoint() {
	m.sender.prepared = []*outgoing{{group: m.group, source: &checkpoint.Source{Checkpoint: onFullDisk{}}}}
}

func TestCheckpointRate(t *testing.T) {
	for _, test := range []struct {
		peer                     raft.Member
		followsDiscard, isCapped bool
	}{
		{readReplica, false, true},
		{readReplica, true, false},
		{raft.Member{ID: 2, Target: raft.Voter, Data: health.ReplicaLabel}, false, false},
		{raft.Member{ID: 2, Target: raft.Learner}, false, false},
	} {
		m, st := sendingCheckpoint(t, test.peer)
		if test.followsDiscard {
			m.discardCheckpoint()
		}
		if rate := m.rateOf(st); rate < 0.9 || (rate < 1.1) != test.isCapped {
			t.Errorf("%+v got %.2f times the rate of snapshots", test.peer, rate)
		}
	}
}

// TestTransfersOutrunTheLog: even a capped transfer is faster if the log grows fast. Otherwise the log after it would
// be compacted before it arrives, every time.
func TestTransfersOutrunTheLog(t *testing.T) {
	m, st := sendingCheckpoint(t, readReplica)
	for now := time.Second; now < 3*time.Second; now += time.Millisecond {
		m.appended += snapshotBytesPerSecond / 2 / 1000
		m.acknowledge(st.sent)
		m.step(now)
	}
	if factor := float64(st.sent) / float64(m.appended); factor < 0.8*SnapshotRateFactor {
		t.Errorf("it is sent %.1f times as fast as the log grows", factor)
	}
}

func TestCompressedCheckpointRate(t *testing.T) {
	learner := raft.Member{ID: 2, Target: raft.Learner}
	for _, test := range []struct {
		peer  raft.Member
		ratio int
		want  float64
	}{{learner, 2, 2}, {learner, 100, compressionGainMax}, {readReplica, 2, 1}} {
		m, st := sendingCheckpoint(t, test.peer)
		st.compressor = fixedRatio{ratio: test.ratio}
		m.sender.config.BytesPerSecond = snapshotBytesPerSecond
		if rate := m.rateOf(st); rate < 0.8*test.want || rate > 1.2*test.want {
			t.Errorf("%+v got %.2f times the rate of snapshots, want %v", test.peer, rate, test.want)
		}
	}
}

func TestReplicaRateReturnsAfterATransfer(t *testing.T) {
	m, st := sendingCheckpoint(t, readReplica)
	m.discardCheckpoint()
	m.step(time.Second)
	expect(t, "the limit is lifted", m.group.cannotPinLong, true)
	second := *st
	second.peer = 3
	m.sender.streams = append(m.sender.streams, &second)
	st.sent, st.acked = st.size(), st.size()
	m.step(time.Second)
	expect(t, "it is lifted while another transfer runs", m.group.cannotPinLong, true)
	second.sent, second.acked = st.size(), st.size()
	m.sender.streams = append(m.sender.streams, st)
	m.step(time.Second)
	expect(t, "it is lifted after two have completed at once", m.group.cannotPinLong, false)
}
