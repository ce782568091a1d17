package balsa

import (
	"iter"
	"log/slog"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/capability"
	"github.com/balsa-raft/balsa/internal/host"
)

// machine adapts the user's StateMachine to host.Machine. It decodes entries into typed commands.
type machine[C, R any] struct {
	user      StateMachine[C, R]
	codec     Codec[C]
	results   Codec[R]
	replies   []sessionReply[R]        // scratch space for the current batch
	versioned VersionedStateMachine[C] // user, if it implements VersionedStateMachine

	call     applyCall[C]
	iterator iter.Seq[Entry[C, R]] // the entries method, cached so that apply does not allocate

	maySnapshot func(int64) error // Config.MaySnapshot
	timeline    *archive.Timeline // nil for a node that never has an Archive

	joinErr  func() error               // Err of the context passed to Open or StartGroup
	group    atomic.Pointer[host.Group] // nil until Open or StartGroup sets it, and in LoadDataDir
	batchMax int                        // adaptive limit on commands per user.Apply; at least batchMin is used

	strict     bool   // reject types that lose data when encoded: see checkTypes
	resultLoss string // describes the data that results lose when encoded

	logger       *slog.Logger
	lastStoreErr atomic.Pointer[error] // why the latest result could not be stored
}

// newMachine returns the host's adapter for the user's state machine, or the error of CheckStateMachine.
func newMachine[C, R any](user StateMachine[C, R]) (*machine[C, R], error) {
	if err := CheckStateMachine(user); err != nil {
		return nil, err
	}
	m := &machine[C, R]{user: user, logger: slog.New(slog.DiscardHandler)}
	m.codec, m.results = CodecsFor(user)
	m.versioned, _ = user.(VersionedStateMachine[C])
	return m, nil
}

// stopErr returns the error with which the group stopped, or nil.
func (m *machine[C, R]) stopErr() error {
	if g := m.group.Load(); g != nil {
		return g.Err()
	}
	return nil
}

// Features implements host.Machine, with the optional interfaces that the user's state machine implements.
func (m *machine[C, R]) Features() host.Features {
	f := host.Features{
		RestoreAt: m.RestoreAt, JoinErr: m.joinErr, CommandVersion: m.CommandVersion, FeatureLevels: m.FeatureLevels,
		Timeline: m.Timeline(), SnapshotForArchive: m.SnapshotForArchive,
	}
	if o, ok := m.user.(capability.LogObserved); ok {
		f.ObserveLog = o.ObserveLog
	}
	durable, ok := m.user.(OnDiskStateMachine)
	if !ok {
		return f
	}
	f.Durable = durable
	f.Results, _ = durable.(ResultStore)
	sole, ok := durable.(OnDemandSnapshotter)
	if !ok {
		return f
	}
	f.KeepsAlone = sole.KeepsAlone
	if d, ok := sole.(capability.Diagnoser); ok {
		f.Diagnosis = d.Diagnosis
	}
	if c, ok := sole.(capability.Checkpointer); ok {
		f.Checkpoints = c.Checkpoints()
	}
	return f
}
