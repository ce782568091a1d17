package timeline

import "time"

// Kind is the type of an Event. The values are stored and sent to peers, so they never change.
type Kind string

// The kinds of events. Event.Member is the recording member, unless the comment says otherwise.
const (
	// Election: Member won Term after the previous leader failed. Duration is the time without a known leader.
	Election Kind = "election"
	// Transfer: the previous leader transferred leadership to Member, for example at a clean shutdown. Only voters can
	// detect this, so a learner records an Election.
	Transfer Kind = "transfer"
	// FirstLeader: Member is the first leader that this process has seen. Its election may be long ago.
	FirstLeader Kind = "first-leader"
	// LeaderLost: the member has known no leader for at least a second.
	LeaderLost Kind = "leader-lost"
	// LeaderBack: after Duration, the member is in contact with the same leader again.
	LeaderBack Kind = "leader-back"

	// Start: Text is the version. Duration is the time since the previous run was last alive, if there was one.
	Start Kind = "start"
	// Crash: the process exited without a shutdown. The next run records it, at the time when it was last alive.
	// If it was idle, it may have run for Duration after that.
	Crash Kind = "crash"
	// Stop: Text is empty after a clean shutdown. Otherwise it is the reason.
	Stop Kind = "stop"

	// PeerDown and PeerBack: Member is the peer.
	PeerDown Kind = "peer-down"
	PeerBack Kind = "peer-back"

	// MemberAdded, MemberRemoved and MemberPromoted: Member is the affected member, and Text its peer address.
	MemberAdded    Kind = "member-added"
	MemberRemoved  Kind = "member-removed"
	MemberPromoted Kind = "member-promoted"

	// AlarmRaised and AlarmCleared: Member and Text are the alarm's member and type.
	AlarmRaised  Kind = "alarm-raised"
	AlarmCleared Kind = "alarm-cleared"

	Corruption        Kind = "corruption"
	Repaired          Kind = "repaired"
	Resumed           Kind = "resumed" // with a reverted data directory
	SnapshotInstalled Kind = "snapshot-installed"
	SnapshotSaved     Kind = "snapshot-saved" // by a client

	Backup        Kind = "backup" // a full backup
	BackupFailing Kind = "backup-failing"
	BackupResumed Kind = "backup-resumed"
	BackupGap     Kind = "backup-gap"
	BackupRevert  Kind = "backup-revert" // see balsa.ArchiveStatus.Reverts

	DiskStalled   Kind = "disk-stalled"
	DiskFull      Kind = "disk-full"
	DiskRecovered Kind = "disk-recovered" // after Duration

	// ClockJump: the wall clock jumped by Peak, which is negative for a jump backward.
	ClockJump Kind = "clock-jump"

	// The remaining kinds are periods: they last for Duration from At, and Peak is the longest single delay.

	Pause      Kind = "pause"
	SlowFsync  Kind = "slow-fsync"
	SlowApply  Kind = "slow-apply"
	SlowPeer   Kind = "slow-peer"   // Member is the peer
	SlowWrites Kind = "slow-writes" // or failed requests, which Failures counts
	NoLeader   Kind = "no-leader"   // it grows while it lasts, so an outage is on record before it ends
)

// Event is something that happened to a member or the cluster. It contains no keys, values or secrets.
type Event struct {
	At       time.Time     `json:"at"`
	Kind     Kind          `json:"kind"`
	Member   uint64        `json:"member,string"`
	Name     string        `json:"name,omitempty"` // Member's name at that time, if known
	Term     uint64        `json:"term,omitempty"`
	Duration time.Duration `json:"duration,omitempty"`
	Peak     time.Duration `json:"peak,omitempty"`
	Failures uint64        `json:"failures,omitempty"`
	Text     string        `json:"text,omitempty"`
}

func (k Kind) isPeriod() bool {
	return k == Pause || k == SlowFsync || k == SlowApply || k == SlowPeer || k == SlowWrites || k == NoLeader
}

// end is when a period ends. For other kinds it is At.
func (e *Event) end() time.Time {
	if e.Kind.isPeriod() {
		return e.At.Add(e.Duration)
	}
	return e.At
}

// overlaps reports whether the event is within slack of the period between from and to.
func (e *Event) overlaps(from, to time.Time, slack time.Duration) bool {
	return !e.At.After(to.Add(slack)) && !e.end().Before(from.Add(-slack))
}

// extend merges another period into e.
func (e *Event) extend(other Event) {
	end := later(e.end(), other.end())
	if other.At.Before(e.At) {
		e.At = other.At
	}
	e.Duration, e.Peak, e.Failures = end.Sub(e.At), max(e.Peak, other.Peak), e.Failures+other.Failures
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func byTime(a, b Event) int { return a.At.Compare(b.At) }
