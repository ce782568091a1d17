package node

import (
	"log/slog"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/host"
)

// machine adapts the user's StateMachine to host.Machine. It decodes entries into typed commands.
type machine[C, R any] struct {
	StateMachine[C, R]
	replies []sessionReply[R] // scratch space for the current batch

	call      applyCall[C]
	applyCall func() error // passes call to the user's Apply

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

func newMachine[C, R any](user StateMachine[C, R]) *machine[C, R] {
	m := &machine[C, R]{StateMachine: user, logger: slog.New(slog.DiscardHandler)}
	m.applyCall = user.bind(m)
	return m
}

// stopErr returns the error with which the group stopped, or nil.
func (m *machine[C, R]) stopErr() error {
	if g := m.group.Load(); g != nil {
		return g.Err()
	}
	return nil
}

// Features implements host.Machine.
func (m *machine[C, R]) Features() host.Features {
	f := m.StateMachine.Features
	f.JoinErr, f.CommandVersion = m.joinErr, m.commandVersion
	if m.timeline != nil {
		f.Timeline, f.SnapshotForArchive = m.timeline, m.snapshotForArchive
	}
	return f
}
