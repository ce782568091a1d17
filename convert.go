package balsa

import (
	"iter"

	"github.com/balsa-raft/balsa/internal/node"
)

// Package node has a twin of each struct of the API, which may add fields for the server. Twins with the same fields
// are converted where they are used. This file converts the others, and TestEveryFieldArrives finds an omitted field.

// adapt returns what package node needs of a state machine, or the error of CheckStateMachine. It is the only place
// that detects the optional interfaces.
func adapt[C, R any](user StateMachine[C, R]) (node.StateMachine[C, R], error) {
	m := node.NewStateMachine(user)
	if err := CheckStateMachine(user); err != nil {
		return m, err
	}
	// Go 1.26 does not convert the generic interfaces of a multi-value result. In "m.Commands, m.Results =
	// CodecsFor(user)" they would keep their method tables, and package codec would no longer recognize its own codecs.
	commands, results := CodecsFor(user)
	m.Commands, m.Results = commands, results
	if versioned, ok := user.(VersionedStateMachine[C]); ok {
		m.Versioned = versioned
	}
	_, m.AppliesAfterOpen = user.(LateApplier)
	m.Features.Durable, _ = user.(OnDiskStateMachine)
	m.Features.Results, _ = user.(ResultStore)
	if restorer, ok := user.(RestorerAt); ok {
		m.Features.RestoreAt = restorer.RestoreAt
	}
	if onDemand, ok := user.(OnDemandSnapshotter); ok {
		m.Features.KeepsAlone = onDemand.KeepsAlone
	}
	return m, nil
}

func (c Config) internal() node.Config {
	return node.Config{
		Dir: c.Dir, ID: c.ID, ClusterID: c.ClusterID, Members: internalMembers(c.Members),
		UnsafeBootstrap: c.UnsafeBootstrap, Join: c.Join, AutoReplace: c.AutoReplace, UnsafeRejoin: c.UnsafeRejoin,
		Listen: c.Listen, ListenAlso: c.ListenAlso, Advertise: c.Advertise, Addresses: c.Addresses, Seek: c.Seek,
		Network: c.Network, TLS: (*node.TLS)(c.TLS),
		HeartbeatInterval: c.HeartbeatInterval, ElectionTimeout: c.ElectionTimeout, StepDownTimeout: c.StepDownTimeout,
		AutoTransfer: c.AutoTransfer, ClockDrift: c.ClockDrift,
		CommandBytesMax: c.CommandBytesMax, PendingBytesMax: c.PendingBytesMax,
		SnapshotLogBytes: c.SnapshotLogBytes, SnapshotEntries: c.SnapshotEntries, SnapshotInterval: c.SnapshotInterval,
		CompressSnapshots: c.CompressSnapshots, LogTailBytes: c.LogTailBytes, LogTailEntries: c.LogTailEntries,
		ScrubInterval: c.ScrubInterval, Archive: c.Archive.internal(),
		Tracer: c.Tracer, Meter: c.Meter, Logger: c.Logger, Progress: c.Progress, MaySnapshot: c.MaySnapshot, FS: c.FS,
	}
}

func (c GroupConfig) internal() node.GroupConfig {
	return node.GroupConfig{ID: c.ID, Members: internalMembers(c.Members), Join: c.Join, Archive: c.Archive.internal()}
}

func (c Change) internal() node.Change {
	return node.Change{
		Members: internalMembers(c.Members), Base: c.Base, Force: c.Force, Apart: c.Apart, Ready: c.Ready,
		Begin: c.Begin,
	}
}

func (a *Archive) internal() *node.Archive {
	if a == nil {
		return nil
	}
	return &node.Archive{
		Store: a.Store, FullInterval: a.FullInterval, LogInterval: a.LogInterval, Retention: a.Retention,
		LogBytesMax: a.LogBytesMax, Encrypt: a.Encrypt, Decrypt: a.Decrypt,
	}
}

func (t ArchiveTarget) internal() node.ArchiveTarget {
	return node.ArchiveTarget{Group: t.Group, History: t.History, Index: t.Index, Time: t.Time, Progress: t.Progress}
}

func (f DataDirInfo) internal() node.DataDirInfo {
	return node.DataDirInfo{
		Dir: f.Dir, Cluster: f.Cluster, Former: f.Former, Member: f.Member, Members: internalMembers(f.Members),
		LastTerm: f.LastTerm, LastIndex: f.LastIndex, SnapshotTerm: f.SnapshotTerm, SnapshotIndex: f.SnapshotIndex,
		StateElsewhere: f.StateElsewhere, Written: f.Written, Groups: convertValues(f.Groups, DataDirInfo.internal),
	}
}

func dataDirInfoOf(f node.DataDirInfo) DataDirInfo {
	return DataDirInfo{
		Dir: f.Dir, Cluster: f.Cluster, Former: f.Former, Member: f.Member, Members: membersOf(f.Members),
		LastTerm: f.LastTerm, LastIndex: f.LastIndex, SnapshotTerm: f.SnapshotTerm, SnapshotIndex: f.SnapshotIndex,
		StateElsewhere: f.StateElsewhere, Written: f.Written, Groups: convertValues(f.Groups, dataDirInfoOf),
	}
}

func statusOf(s node.Status) Status {
	return Status{
		ID: s.ID, Cluster: s.Cluster, Leader: s.Leader, Term: s.Term, Role: s.Role,
		CommitIndex: s.CommitIndex, AppliedIndex: s.AppliedIndex, FirstIndex: s.FirstIndex, LastIndex: s.LastIndex,
		DurableIndex: s.DurableIndex, LogBytes: s.LogBytes, LogWritten: s.LogWritten, SnapshotBytes: s.SnapshotBytes,
		Members: membersOf(s.Members), MembersVersion: s.MembersVersion, VotersBefore: s.VotersBefore,
		MembersPending: s.MembersPending, LeaderChanges: s.LeaderChanges, Pending: s.Pending, Sessions: s.Sessions,
		Peers:  convertAll(s.Peers, func(p node.PeerStatus) PeerStatus { return PeerStatus(p) }),
		Unsafe: s.Unsafe, Refused: s.Refused, Proposals: Proposals(s.Proposals), Corruptions: s.Corruptions,
		Divergence: node.ErrorText(s.Divergence), Disk: node.ErrorText(s.Disk), Lag: node.ErrorText(s.Lag),
		Stopped: node.ErrorText(s.Stopped), Waiting: node.ErrorText(s.Waiting), Repair: node.ErrorText(s.Repair),
		Archive: archiveStatusOf(s.Archive),
	}
}

func hostStatusOf(s node.HostStatus) HostStatus {
	return HostStatus{
		ID: s.ID, Cluster: s.Cluster, Hosts: membersOf(s.Hosts), HostsVersion: s.HostsVersion,
		HostsPending: s.HostsPending, Groups: s.Groups, Leads: s.Leads, Pending: s.Pending, LogBytes: s.LogBytes,
		LogWritten: s.LogWritten, Unsafe: s.Unsafe, Refused: s.Refused, NotStarted: s.NotStarted,
		Waiting: node.ErrorText(s.Waiting),
	}
}

func archiveStatusOf(s node.ArchiveStatus) ArchiveStatus {
	return ArchiveStatus{
		Enabled: s.Enabled, History: s.History, Index: s.Index, Newest: s.Newest, LastFull: s.LastFull,
		Gaps: s.Gaps, Failures: s.Failures, UploadedBytes: s.UploadedBytes,
		Error: s.Error, Conflict: s.Conflict, Checking: s.Checking, Reverts: s.Reverts,
	}
}

func archiveRangeOf(r node.ArchiveRange) ArchiveRange {
	return ArchiveRange{
		History: r.History, Cluster: r.Cluster, Current: r.Current, Encrypted: r.Encrypted,
		From: ArchivePoint(r.From), To: ArchivePoint(r.To), StateBytes: r.StateBytes,
		Full: convertAll(r.Full, func(p node.ArchivePoint) ArchivePoint { return ArchivePoint(p) }),
	}
}

func replayResultOf(r node.ReplayResult) ReplayResult {
	return ReplayResult{
		History: r.History, ArchivePoint: ArchivePoint(r.ArchivePoint), Full: ArchivePoint(r.Full),
		Entries: r.Entries, Compared: r.Compared,
	}
}

func backupOf(b node.Backup) Backup {
	return Backup{
		Cluster: b.Cluster, Member: b.Member, Index: b.Index, Term: b.Term, Time: b.Time, Machine: b.Machine,
		Members: membersOf(b.Members), Bytes: b.Bytes,
	}
}

func membersOf(members []node.Member) []Member {
	return convertAll(members, func(m node.Member) Member { return Member(m) })
}

func internalMembers(members []Member) []node.Member {
	return convertAll(members, func(m Member) node.Member { return node.Member(m) })
}

func connectionsOf(all []node.Connection) []Connection {
	return convertAll(all, func(c node.Connection) Connection { return Connection(c) })
}

func eventsOf(events iter.Seq2[node.Event, node.Status]) iter.Seq2[Event, Status] {
	return func(yield func(Event, Status) bool) {
		events(func(e node.Event, s node.Status) bool { return yield(Event(e), statusOf(s)) })
	}
}

// convertAll keeps nil apart from empty.
func convertAll[A, B any](all []A, convert func(A) B) []B {
	if all == nil {
		return nil
	}
	converted := make([]B, len(all))
	for i, a := range all {
		converted[i] = convert(a)
	}
	return converted
}

// convertValues keeps nil apart from empty.
func convertValues[A, B any](all map[GroupID]A, convert func(A) B) map[GroupID]B {
	if all == nil {
		return nil
	}
	converted := make(map[GroupID]B, len(all))
	for id, a := range all {
		converted[id] = convert(a)
	}
	return converted
}
