package hashicorp

import (
	"context"
	"log/slog"
	"slices"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// A server that restarts without data does not vote until a quorum has replaced it. If in-memory servers restart one
// after another, faster than that, the last copy of the log is lost and they would wait forever. So they bootstrap
// again, as if they had all restarted at once.

// emptyCheckTimeouts is the interval between checks, in heartbeat timeouts. It leaves time for a first election.
const emptyCheckTimeouts = 4

// detectEmptyCluster requests a new bootstrap once every other initial member responds that it has no log.
func (r *Raft) detectEmptyCluster(ctx context.Context, n *node, c balsa.Config) {
	mayHaveLog := func(m balsa.Member) bool {
		if m.ID == c.ID {
			return false
		}
		peer, err := c.FindMemberByAddress(ctx, m.Address, "")
		return err != nil || peer.Member != m.ID || peer.Version > 0
	}
	for r.options.InMemory && sleep(ctx, emptyCheckTimeouts*r.conf.HeartbeatTimeout) {
		s := n.Status()
		if !isUnused(s) || len(s.Members) < 2 {
			return
		}
		if !slices.ContainsFunc(s.Members, mayHaveLog) {
			send(ctx, r.emptyCluster, s.Members)
		}
	}
}

// isUnused reports whether the server has neither entries nor a vote to lose.
func isUnused(s balsa.Status) bool { return s.LastIndex == 0 && s.Term == 0 }

func (r *Raft) bootstrapAgain(old *node, members []balsa.Member) error {
	if isUnused(old.Status()) { // an election may have started since the check
		logWithTimeout(r.config.Logger, slog.LevelWarn,
			"bootstrapping the in-memory cluster again, because no server has a log")
		r.config.FS = memfs.New()
	}
	return r.bootstrap(bootstrap{members: members, result: make(chan error, 1)})
}
