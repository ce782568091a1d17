package host

import (
	"context"
	"errors"
	"log/slog"

	"github.com/balsa-raft/balsa/raft"
)

func (r *Replacement) start(g *shardGroup) {
	if len(g.waiters) >= changesMax {
		r.complete(ErrOverloaded)
	} else if err := g.replace(r.member, r.incarnation, false); err != nil {
		r.complete(err)
	}
}

func (r *Replacement) tick(g *shardGroup) {
	s := g.raft.Status()
	m, _ := s.Configuration.Member(r.member)
	r.ticks++
	//mutant:replace s.CommitIndex s.LastIndex replacement-done-before-the-commit
	if m.Incarnation == r.incarnation && s.Configuration.Index <= s.CommitIndex {
		r.complete(nil)
	} else if r.ticks >= g.raft.ElectionTicks() {
		r.complete(errors.New("balsa: the replacement is not committed yet"))
	}
}

func (g *shardGroup) replace(member raft.NodeID, incarnation uint64, lost bool) error {
	was, _ := g.raft.Configuration().Member(member)
	err := g.raft.Replace(member, incarnation, lost)
	if err == nil && was.Incarnation != incarnation {
		level := slog.LevelWarn
		if lost { // the group of all hosts has warned already, and thousands of groups may follow it
			level = slog.LevelInfo
		}
		g.host.logger.Log(context.Background(), level, "replacing a member that has lost its data directory",
			"group", uint64(g.id), "member-id", member.Hex())
	}
	return err
}

// followReplacedHosts repeats the replacements of the group of all hosts in the groups that this host leads. It needs
// no request, so it also reaches a group that was closed or had no leader at the time. It is called with each tick.
func (s *Shard) followReplacedHosts() {
	h := s.host
	if h.replaced.hosts.Load() == nil {
		return
	}
	// Without a leader the list of hosts may be older than what a group knows.
	hosts := s.byHandle[h.Group(h.hostsGroup())]
	if hosts == nil || s.ticks%uint64(1+hosts.raft.ElectionTicks()/2) != 0 ||
		!hosts.raft.HearsLeader() {
		return
	}
	for _, m := range hosts.committed.Members {
		if m.Incarnation == 0 || h.replaced.of(m.ID) != m.Incarnation {
			continue
		}
		for _, g := range s.groups {
			if g.shared.Err() == nil && g.raft.Leader() == h.config.ID && g.shared.isFenced(m.ID) {
				s.activate(g)
				g.replace(m.ID, m.Incarnation, true) // after an error the next call retries
			}
		}
	}
}

// awaitReplacement keeps this member from bootstrapping the group a second time.
func (g *shardGroup) awaitReplacement() {
	if !g.shared.replacement.Swap(true) {
		g.raft.AwaitReplacement()
	}
	g.endHold()
}
