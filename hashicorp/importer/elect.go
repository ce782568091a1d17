package importer

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
)

// elect returns the source that would win an election. If its log is at least as up to date as those of a quorum of its
// latest configuration, it has every committed entry (thesis §3.6.1, §4.1).
func elect(ctx context.Context, sources []*source, allowDataLoss bool) (*source, error) {
	for i, a := range sources {
		for _, b := range sources[:i] {
			if a.log.isSame(b.log) {
				return nil, fmt.Errorf("%v and %v are the same directory or store: give each server its own", b, a)
			}
		}
	}
	best := slices.MaxFunc(sources, func(a, b *source) int { return a.last.compare(b.last) })
	for _, other := range sources {
		if other == best {
			continue
		}
		if err := checkSameCluster(ctx, best, other); err != nil {
			return nil, err
		}
	}
	if allowDataLoss {
		return best, nil
	}
	return best, checkQuorum(best.servers, sources)
}

func checkQuorum(servers []raft.Server, sources []*source) error {
	var voters []raft.ServerID
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			voters = append(voters, s.ID)
		}
	}
	votes, notes := 0, ""
	for _, s := range sources {
		switch {
		case !slices.Contains(voters, s.id):
			notes += fmt.Sprintf(" (%q is not a voter)", s.id)
		case s.log.torn:
			notes += fmt.Sprintf(" (%q does not count: the end of its log is torn or corrupt)", s.id)
		default:
			votes++
		}
	}
	if quorum := len(voters)/2 + 1; votes < quorum {
		return fmt.Errorf("no quorum: Config.From has %d of the voters %q and needs %d%s, so acknowledged writes may "+
			"be missing: add more directories, or set Config.AllowDataLoss", votes, voters, quorum, notes)
	}
	return nil
}

// checkSameCluster looks for violations of Raft's invariants, because hashicorp/raft has no cluster ID. It also finds
// corrupt commands in raft-boltdb, which has no checksums.
func checkSameCluster(ctx context.Context, best, other *source) error {
	conflict := func(format string, args ...any) error {
		return fmt.Errorf("%v and %v belong to different clusters, or one is corrupt: %s; remove the wrong one from "+
			"Config.From", best, other, fmt.Sprintf(format, args...))
	}
	ids := serverIDs(best.servers)
	if !slices.ContainsFunc(other.servers, func(s raft.Server) bool { return slices.Contains(ids, s.ID) }) {
		return conflict("their configurations have no server in common")
	}
	ours, committed := best.snapshot.position, other.snapshot.position
	if committed.index > best.last.index || ours.conflicts(committed) || committed.conflicts(ours) {
		return conflict("they disagree on committed entry %d", committed.index)
	}
	next := other.log.cursor()
	theirs, err := next()
	if err != nil {
		return other.wrap(err)
	}
	return best.log.each(ctx, func(e *raft.Log) error {
		// Entries that a snapshot covers can be stale: installing it does not always delete them.
		if e.Index > ours.index && e.Index == committed.index && e.Term != committed.term {
			return conflict("they disagree on committed entry %d", e.Index)
		}
		for theirs != nil && theirs.Index < e.Index {
			if theirs, err = next(); err != nil {
				return other.wrap(err)
			}
		}
		if theirs != nil && positionOf(theirs) == positionOf(e) && !sameEntry(e, theirs) {
			return conflict("entry %d of term %d differs", e.Index, e.Term)
		}
		return nil
	})
}

func sameEntry(a, b *raft.Log) bool {
	if a.Type != b.Type {
		return false
	}
	if a.Index == 1 && a.Type == raft.LogConfiguration {
		// Each server may have bootstrapped itself, with the servers in its own order.
		x, errX := decodeServers(a)
		y, errY := decodeServers(b)
		return errX == nil && errY == nil && slices.Equal(serverIDs(x), serverIDs(y))
	}
	// Old versions and some transports drop the leader's timestamp, which leaves the zero time or the epoch.
	timed := a.AppendedAt.Unix() > 0 && b.AppendedAt.Unix() > 0
	return bytes.Equal(a.Data, b.Data) && (!timed || a.AppendedAt.Equal(b.AppendedAt))
}

func serverIDs(servers []raft.Server) (ids []raft.ServerID) {
	for _, s := range servers {
		ids = append(ids, s.ID)
	}
	slices.Sort(ids)
	return ids
}
