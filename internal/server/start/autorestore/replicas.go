package autorestore

import (
	"context"
	"io"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/raft"
)

// A replica is not in --initial-cluster, but may have newer data than the archive. One that has lost its data waits to
// join, and says so at its archived address. It joins the restored cluster as a new replica.

// replicaWait covers the restart of a replica, which exits after it has tried to join for 30 seconds.
const replicaWait = 15 * time.Second

// checkUnlisted fails if the archived cluster has a member that may still have its data.
func (r *restorer) checkUnlisted(ctx context.Context, history string, archived []kv.MemberAttributes) error {
	unlisted := unlistedMembers(archived, r.members)
	if len(unlisted) == 0 {
		return nil
	}
	configuration, err := r.lastConfiguration(ctx, history)
	if err != nil {
		return err
	}
	memberOf := func(a kv.MemberAttributes) raft.Member {
		m, _ := configuration.Member(raft.NodeID(a.ID))
		return m
	}
	if slices.ContainsFunc(unlisted, func(a kv.MemberAttributes) bool { return !health.IsReplica(memberOf(a)) }) {
		return errUnlisted(unlisted)
	}
	isEmpty := func(a kv.MemberAttributes) bool {
		address := memberOf(a).Address
		reply := r.survey(ctx, address).At(address)
		return reply.Phase == lineage.PhaseJoining && reply.Name == lineage.HashOfName(a.Name)
	}
	for end := time.Now().Add(replicaWait); time.Now().Before(end); {
		unlisted = slices.DeleteFunc(unlisted, isEmpty)
		if len(unlisted) == 0 {
			return nil
		}
		if !wakeup.Sleep(ctx, pollInterval) {
			return ctx.Err()
		}
	}
	return errUnlisted(unlisted)
}

// lastConfiguration reads the log again, because the state has the members' names, but not their roles and addresses.
func (r *restorer) lastConfiguration(ctx context.Context, history string) (raft.Configuration, error) {
	var sink configurationSink
	replayed, err := r.Archive.Objects().Replay(ctx, archive.Target{History: history}, &sink)
	if err != nil {
		return raft.Configuration{}, err
	}
	if sink.last == nil {
		return raft.DecodeConfiguration(replayed.Configuration)
	}
	return raft.DecodeConfiguration(sink.last)
}

// configurationSink is an archive.Sink that skips the full backup, and keeps the last configuration of the log.
type configurationSink struct{ last []byte }

func (*configurationSink) Restore(io.Reader, archive.Point) error { return nil }
func (*configurationSink) Revision() int64                        { return 0 }
func (*configurationSink) Progress(bool, int64, int64)            {}

func (s *configurationSink) Apply(entries []raft.Entry) (archive.Digest, error) {
	for _, e := range entries {
		if e.Type == raft.EntryConfiguration {
			s.last = slices.Clone(e.Data)
		}
	}
	return archive.Digest{}, nil
}
