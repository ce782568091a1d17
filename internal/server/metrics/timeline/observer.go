package timeline

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/platform"
)

// PollInterval is how often the caller of an Observer should call Poll.
const PollInterval = fineInterval

// startGrace is how long a member that restarts may take to find a leader before that counts as an outage.
const startGrace = 5 * time.Second

// Alarm is an active alarm.
type Alarm struct {
	Member uint64
	Type   string
}

// Observer turns a node's events and state changes into events of a Recorder. It omits the texts of errors, which can
// contain keys or URLs with credentials. It is safe for concurrent use.
type Observer struct {
	recorder    *Recorder
	name        func(member uint64) string
	transferred func(term uint64) bool

	mu           sync.Mutex
	leader       balsa.NodeID // the last known leader, elected in term
	term         balsa.Term
	leaderless   time.Time // since when; zero while there is a leader
	lossRecorded bool
	isNew        bool      // it has seen no election, so it waits for a bootstrap or a join, which is no outage
	diskTrouble  time.Time // since when; zero while there is none
	members      []node.Member
	repairing    bool
	corruptions  uint64
	archive      node.ArchiveStatus
	alarms       []Alarm
	polled       bool
}

// NewObserver returns an observer. name returns a member's name, and transferred reports whether a term started with a
// leadership transfer. Neither may block.
func NewObserver(r *Recorder, name func(member uint64) string, transferred func(term uint64) bool) *Observer {
	return &Observer{recorder: r, name: name, transferred: transferred}
}

// Observe handles an event from balsa.Node.Events.
func (o *Observer) Observe(e node.Event, status node.Status) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch e.Kind {
	case balsa.EventResync, balsa.EventLeader:
		o.observeLeader(e)
	case balsa.EventDisk:
		o.observeDisk(e)
	case balsa.EventSnapshotReceived:
		o.record(Event{At: e.At, Kind: SnapshotInstalled})
	case balsa.EventPeer:
		kind := PeerBack
		if e.Err != nil {
			kind = PeerDown
		}
		o.record(Event{At: e.At, Kind: kind, Member: uint64(e.Peer)})
	}
	o.observeMembers(status)
	o.observeRepair(status)
}

// Poll records changes in the state for which a node has no events.
func (o *Observer) Poll(status node.Status, alarms []Alarm) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.recordLeaderLoss(time.Now())
	o.observeRepair(status)
	o.observeArchive(status.Archive)
	if o.polled { // otherwise each restart would raise the active alarms again
		o.recordAlarms(AlarmRaised, alarms, o.alarms)
		o.recordAlarms(AlarmCleared, o.alarms, alarms)
	}
	o.alarms, o.polled = alarms, true
}

func (o *Observer) record(e Event) {
	if e.Member != 0 {
		e.Name = o.name(e.Member)
	}
	o.recorder.Record(e)
}

func (o *Observer) observeLeader(e node.Event) {
	if e.Leader == 0 {
		if o.leaderless.IsZero() {
			o.leaderless, o.isNew = e.At, e.Term == 0
		}
		return
	}
	o.recordLeaderLoss(e.At)
	event := Event{At: e.At, Kind: Election, Member: uint64(e.Leader), Term: uint64(e.Term)}
	if !o.leaderless.IsZero() {
		event.Duration = e.At.Sub(o.leaderless)
	}
	switch {
	case e.Term == o.term:
		event.Kind, event.Member = LeaderBack, 0
	case o.leader == 0:
		event.Kind = FirstLeader
	case o.transferred(uint64(e.Term)):
		event.Kind = Transfer
	}
	if event.Kind != LeaderBack || o.lossRecorded {
		o.record(event)
	}
	o.leader, o.term, o.leaderless, o.lossRecorded = e.Leader, e.Term, time.Time{}, false
}

// recordLeaderLoss skips the short time without a leader that is part of every start, election and transfer.
func (o *Observer) recordLeaderLoss(now time.Time) {
	lasted, isStarting := now.Sub(o.leaderless), o.leader == 0
	if o.leaderless.IsZero() || lasted < stallThreshold || isStarting && (o.isNew || lasted < startGrace) {
		return
	}
	o.record(Event{At: now.Add(-lasted), Kind: NoLeader, Duration: lasted})
	if !isStarting && !o.lossRecorded {
		o.record(Event{At: o.leaderless, Kind: LeaderLost, Term: uint64(o.term)})
		o.lossRecorded = true
	}
}

func (o *Observer) observeDisk(e node.Event) {
	if e.Err == nil {
		if !o.diskTrouble.IsZero() {
			o.record(Event{At: e.At, Kind: DiskRecovered, Duration: e.At.Sub(o.diskTrouble)})
		}
		o.diskTrouble = time.Time{}
		return
	}
	kind := DiskFull
	if condition.Of(e.Err) == condition.DiskStalled {
		kind = DiskStalled
	}
	o.record(Event{At: e.At, Kind: kind})
	o.diskTrouble = e.At
}

func (o *Observer) observeMembers(status node.Status) {
	before, now := o.members, status.Members
	o.members = now
	// A member that joins or restarts replays old changes, which must not be recorded again.
	if len(before) == 0 || o.leader == 0 {
		return
	}
	change := func(kind Kind, m node.Member) { o.record(Event{Kind: kind, Member: uint64(m.ID), Text: m.Address}) }
	for _, m := range now {
		switch i := indexOf(before, m.ID); {
		case i < 0:
			change(MemberAdded, m)
		case before[i].Learner && !m.Learner:
			change(MemberPromoted, m)
		}
	}
	for _, m := range before {
		if indexOf(now, m.ID) < 0 {
			change(MemberRemoved, m)
		}
	}
}

func indexOf(members []node.Member, id balsa.NodeID) int {
	return slices.IndexFunc(members, func(m node.Member) bool { return m.ID == id })
}

// observeRepair also checks the counter, because a repair can complete before its event is delivered.
func (o *Observer) observeRepair(status node.Status) {
	repairing := status.IsCorrupt()
	if !o.repairing && (repairing || status.Corruptions > o.corruptions) {
		o.record(Event{Kind: Corruption})
		o.repairing = true
	}
	if o.repairing && !repairing {
		o.record(Event{Kind: Repaired})
	}
	o.repairing, o.corruptions = repairing, max(o.corruptions, status.Corruptions)
}

func (o *Observer) observeArchive(now node.ArchiveStatus) {
	before := o.archive
	o.archive = now
	// A member also learns of backups from before its start.
	if now.LastFull.After(before.LastFull) && now.UploadedBytes > 0 && now.LastFull.After(o.recorder.started) {
		o.record(Event{At: now.LastFull, Kind: Backup})
	}
	if now.Gaps > before.Gaps {
		o.record(Event{Kind: BackupGap})
	}
	if now.Reverts > before.Reverts {
		o.record(Event{Kind: BackupRevert})
	}
	switch {
	case now.Error != "" && before.Error == "":
		o.record(Event{Kind: BackupFailing})
	case now.Error == "" && before.Error != "":
		o.record(Event{Kind: BackupResumed})
	}
}

func (o *Observer) recordAlarms(kind Kind, alarms, except []Alarm) {
	for _, a := range alarms {
		if !slices.Contains(except, a) {
			o.record(Event{Kind: kind, Member: a.Member, Text: a.Type})
		}
	}
}

// StopReason returns the Text of a Stop for the error of a node, which is nil while it runs.
func StopReason(err error) string {
	switch {
	case errors.Is(err, balsa.ErrCorrupt):
		return "its data is corrupt"
	case errors.Is(err, platform.ErrDiskFull), oserr.IsDiskFull(err):
		return "its disk is full"
	case errors.Is(err, balsa.ErrRemoved):
		return "it was removed from the cluster"
	case err == nil, errors.Is(err, balsa.ErrClosed):
		return ""
	}
	return "it failed; see its log"
}
