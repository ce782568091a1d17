package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
)

// replayStallTimeout is how long a replay may apply nothing before the member logs a warning.
const replayStallTimeout = 10 * time.Second

// awaitReplay returns n once its state machine has applied what the data directory shows to be committed. After an
// error it has stopped the member.
func (n *Node[C, R]) awaitReplay(ctx context.Context) (*Node[C, R], error) {
	committed := n.group.Recovered()
	if n.machine.AppliesAfterOpen || committed <= n.group.AppliedIndex() {
		return n, nil
	}
	applied := n.group.AppliedIndex()
	warning := time.AfterFunc(replayStallTimeout, func() {
		if n.group.AppliedIndex() == applied {
			n.config.Logger.Warn("the start is waiting for Apply to replay the log", "group", uint64(idOf(n.number)),
				"advice", "Apply must not wait for anything that the program does after Open or StartGroup")
		}
	})
	defer warning.Stop()
	_, err := n.Read(ctx, host.AtLeast(committed))
	if err == nil || isStoppedByPeer(err) {
		return n, nil
	}
	return nil, errors.Join(errorf("balsa: the replay of the log has stopped: %w", err), n.Abort())
}

// isStoppedByPeer reports whether a member has stopped because of what another one has reported. That can happen at any
// time after the start, so Node.Done reports it. Otherwise the speed of the replay would decide where a program has to
// handle it.
func isStoppedByPeer(err error) bool {
	causes := []error{
		host.ErrRemoved, host.ErrDataDirLost, host.ErrLostWrite,
		host.ErrDuplicateBootstrap, host.ErrDiverged, host.ErrFenced,
	}
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}
