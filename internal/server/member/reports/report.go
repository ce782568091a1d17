package reports

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/base/asynclog"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/resume"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/node/raftreport"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/alarms"
	"github.com/balsa-raft/balsa/internal/server/metrics/timeline"
)

// reportWait bounds the sum of a report's waits for the disk.
const reportWait = 900 * time.Millisecond

// Report describes this member for the diagnosis. It needs no leader.
func (s *Reporter) Report(ctx context.Context) *diagnosis.Report {
	ctx, cancel := context.WithTimeout(ctx, reportWait)
	defer cancel()
	restart := make(chan *diagnosis.Restart, 1)
	go func() { restart <- s.rehearsal.Result(ctx) }() // in sequence, it would use up the time of the test fsync
	autoReplace := make(chan *diagnosis.AutoReplace, 1)
	if result := s.autoReplace.Load(); result != nil {
		go func() { autoReplace <- (*result)(ctx) }()
	} else {
		close(autoReplace)
	}
	st := s.state()
	n := st.node
	r := raftreport.Of(n, st.connections)
	r.Name, r.ClusterName, r.Version = s.Name, s.ClusterName, s.Version
	r.Started, r.Settled = s.sampler.started, s.sampler.commits.settled()
	r.Members, r.Pending = s.ReportedMembers(n), etcdapi.WithMemberNames(s.Store, n.MembersPending)
	r.Health = diagnosis.HealthOf(st.health)
	r.Divergence = etcdapi.WithMemberNames(s.Store, node.ErrorText(n.Divergence))
	r.Dir, r.Heartbeat, r.Store = s.MemberDir, s.HeartbeatInterval, st.store()
	r.Volatile = s.volatile
	r.Auth, r.Listeners = s.Store.Auth().Enabled(), s.Listeners
	r.Unsafe, r.PeerKeys = s.Unsafe(n), s.peerKeys(n)
	r.StartedAs = diagnosis.RoleVoter
	if s.Membership.Replica {
		r.StartedAs = diagnosis.RoleReplica
	}
	if errors.Is(n.Repair, resume.ErrCatchingUp) {
		r.Repair, r.Resuming = "", true
	}
	if err := s.Node.CheckCaughtUp(); err != nil {
		r.Behind = err.Error()
	}
	if n.Leader == 0 && n.LastIndex == 0 {
		r.Condition = s.sampler.condition.Get(s.dirCondition)
	}
	for _, a := range alarms.Active(s.Store, pb.AlarmType_NONE) {
		r.Alarms = append(r.Alarms, diagnosis.Alarm{Member: diagnosis.ID(a.MemberID), Type: a.Alarm.String()})
	}
	if d := s.Disk.Status(); d.Known {
		r.Disk = diagnosis.Disk{Dir: d.Dir, Total: d.Total, Free: d.Free, Needed: d.Needs, Surplus: d.Surplus()}
		r.Disk.Inodes = d.Inodes
	}
	if a := n.Archive; a.Enabled {
		r.Backup = s.Backups.Report(a)
	}
	r.Shutdown, _ = s.shutdown.Load().(string)
	r.LogBlocked = asynclog.Blocked(s.Logger).Truncate(time.Second)
	r.Memory.Used, r.Memory.Limit = s.Budget.Usage()
	r.Load, r.Clients = s.Clients.Load()
	r.OwnWork = s.sampler.work.report()
	r.Shortages, r.Shares = s.Clients.Shortages(), s.Budget.Shares()
	st.addLags(r)
	s.addHistory(r)
	isIdle := r.Fsync.Count < diagnosis.SamplesMin && st.health.Self.Stalled != health.WAL
	if isIdle && s.hasRealDir() && !s.UnsafeNoFsync {
		r.Fsync = s.sampler.probe.Latency(ctx)
	}
	if r.NeedsOldBytes() {
		r.Store.OldBytes = s.sampler.old.get(ctx, r.Store.Compacted)
	}
	r.Restart, r.AutoReplace = <-restart, <-autoReplace
	if r.Restart != nil && s.hasAlwaysBeenAlone(n) {
		r.NeverAdded = r.Restart.InitialPeers
	}
	s.addCertificates(r)
	s.addShared(r)
	return r
}

// hasAlwaysBeenAlone reports whether this member has bootstrapped a cluster of one, and has had no peer since. A
// cluster that was forced, restored, migrated or bootstrapped with more members has another ID.
func (s *Reporter) hasAlwaysBeenAlone(n node.Status) bool {
	alone := node.Config{ClusterID: etcdapi.ClusterID([]uint64{uint64(n.ID)}), Members: []node.Member{{ID: n.ID}}}
	if len(n.Members) != 1 || n.Cluster != alone.Cluster() {
		return false
	}
	showsPeer := func(e timeline.Event) bool { return e.Kind == timeline.MemberRemoved }
	return !slices.ContainsFunc(s.Timeline.Events(time.Time{}), showsPeer)
}

// dirCondition returns why a member without a log waits, or "".
func (s *Reporter) dirCondition() condition.Kind {
	dir, _ := datadir.Inspect(s.Env.Files(), s.MemberDir)
	switch {
	case dir.Replacing:
		return condition.Replacing
	case dir.HasEtcdFiles:
		return condition.Migrating
	}
	return ""
}

// peerKeys mirrors the rule of package keyring, for a member that has caught up.
func (s *Reporter) peerKeys(n node.Status) diagnosis.PeerKeys {
	hasPin := func(m node.Member) bool { return peerkey.PinOf(m.Name).Key != "" }
	switch {
	case s.IsPeerKeyDue == nil || !s.IsPeerKeyDue():
		return ""
	case slices.ContainsFunc(n.Members, hasPin):
		return diagnosis.PeerKeysRequired
	}
	return diagnosis.PeerKeysPending
}

// ReportedMembers returns the membership. It falls back to the initial names for members whose published names are not
// applied here yet.
func (s *Reporter) ReportedMembers(n node.Status) (all []diagnosis.Member) {
	published := s.Store.Members()
	for _, m := range n.Members {
		entry := raftreport.Member(m)
		initial, _ := s.Initial(uint64(m.ID))
		entry.Name, entry.PeerURLs = initial.Name, s.Membership.PeerURLsOf(m, nil)
		entry.Replica = isReplica(m)
		for _, a := range published {
			if a.ID == uint64(m.ID) {
				entry.Name, entry.ClientURLs = cmp.Or(a.Name, entry.Name), a.ClientURLs
				entry.PeerURLs = s.Membership.PeerURLsOf(m, a.PeerURLs)
			}
		}
		entry.Name = cmp.Or(entry.Name, s.Preview.Name(uint64(m.ID)))
		entry.Unstarted = m.Incarnation == 0 && entry.Name == ""
		all = append(all, entry)
	}
	return all
}

func (s *state) store() diagnosis.Store {
	store := diagnosis.Store{
		Keys: int64(s.counts.Keys), Revision: s.revision, Compacted: max(s.compacted, 0),
		Bytes:    int64(s.size),
		Capacity: s.Quota.Effective(int64(s.size)),
		Compacts: s.Compaction.IsAutomatic() || s.sampler.compactedRecently(),
	}
	if !s.Quota.IsUnlimited() {
		store.Quota = s.Quota.Limit()
	}
	return store
}

// hasRealDir reports whether Dir is a directory of the operating system.
func (s *Reporter) hasRealDir() bool { return s.Env.FS == nil }
