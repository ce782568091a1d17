package archive

import (
	"context"
	"log/slog"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
)

// Options are the settings of an Uploader. balsa.Archive has the meaning and the defaults of the durations.
type Options struct {
	Cluster     uint64
	Member      raft.NodeID
	Advertise   string   // the member's own address, if it is set
	PreviousIDs []uint64 // previous cluster IDs, from before a restore or a recovery
	Origin      datadir.Origin
	// Restore is datadir.Facts.Restore. Incarnation is that of this member's directory, and is needed with it.
	Restore     datadir.Origin
	Incarnation uint64
	// Quiet is for one of many groups. It does not poll while it is idle, and so does not object to a clone.
	Quiet bool
	// IsWrite is as node.StateMachine.IsClientWrite. If it is nil, the archive does not record which entries are
	// writes.
	IsWrite func(command []byte, sameRevision bool) bool
	// AskLeader returns the result of the leader's Uploader.Progress, or zero. It may be nil.
	AskLeader func(context.Context, ProgressQuery) Progress
	// Marker may be nil. A store without a history of the cluster then always counts as a new archive.
	Marker Marker

	FullInterval, LogInterval, Retention time.Duration
	// ScrubInterval is the age at which an unchanged object is downloaded again. It must be positive for that.
	ScrubInterval time.Duration
	// PartBytes is the size of a part of a full backup. A segment has up to half as much.
	PartBytes int
	Rand      func() uint64
	Logger    *slog.Logger
}

// Uploader archives one group on one member. One goroutine calls StepLog every LogInterval, and another one StepFull,
// so that the log is archived during a full backup.
//
//	           on the leader                                    on a follower
//	StepLog    polls the ownership records, locates the         asks the leader how far the log is archived, every
//	           history if necessary, and uploads segments       followRounds rounds
//	StepFull   audits and prunes, takes a full backup, and      writes a trial object
//	           writes a trial object, each if it is due
//
// It only sequences its parts. Each part owns its state, and uses no part that is listed below it.
type Uploader struct {
	*shared
	shipper  *shipper   // uploads the log, and has the cursor
	owner    *owner     // runs the ownership protocol
	locator  *locator   // finds the history to continue
	follower *follower  // learns a follower's cursor from the leader
	auditor  *auditor   // verifies and prunes
	fulls    *fullTaker // takes full backups
	trial    *trial     // tests this member's permissions

	failing stepBackoff // owned by StepLog
}

// NewUploader returns an uploader. It makes no request before its first step.
func NewUploader(a *Archive, source Source, t *Timeline, o Options) *Uploader {
	s := &shared{archive: a.failFast(), longRetry: a, id: o.Rand() | 1, source: source, timeline: t, options: o}
	u := &Uploader{shared: s}
	u.shipper = &shipper{shared: s, uploads: uploads{verified: map[string]verification{}}}
	u.owner = &owner{shared: s, shipper: u.shipper}
	u.locator = &locator{
		shared: s, shipper: u.shipper, owner: u.owner, isFullRequested: u.isFullRequested, isStale: true,
	}
	u.follower = &follower{shared: s}
	u.auditor = &auditor{
		shared: s, shipper: u.shipper, isFullDue: u.isFullDue,
		verified: map[string]verification{}, decrypts: a.DecryptsOwn(),
	}
	u.fulls = &fullTaker{shared: s, shipper: u.shipper, auditor: u.auditor}
	u.trial = &trial{shared: s, shipper: u.shipper}
	return u
}

// Succeed makes a new uploader the same writer as one of this process that has stopped, unless that is nil. Another
// writer in the same term would be taken for a clone.
func (u *Uploader) Succeed(stopped *Uploader) {
	if stopped != nil {
		was := stopped.owner
		u.id, u.owner.recordedAt = stopped.id, was.recordedAt
		u.owner.firstTerm, u.owner.lastTerm = was.firstTerm, was.lastTerm
	}
}

// StepFull audits and prunes the archive, takes a full backup, and writes a trial object, if these are due.
func (u *Uploader) StepFull(ctx context.Context) {
	reason, isAuditDue := u.due()
	if reason == "" && isAuditDue {
		u.auditor.audit(ctx)
		reason, _ = u.due()
	}
	if reason != "" {
		u.fulls.backUp(ctx, reason)
		if _, isAuditDue := u.due(); isAuditDue {
			u.auditor.audit(ctx)
		}
	}
	if u.trial.isDue() {
		u.trial.run(ctx)
	}
}

// due returns the reason why a full backup is due, or "", and whether an audit is due.
func (u *Uploader) due() (reason string, isAuditDue bool) {
	term, addresses := u.source.Leads(), u.source.Addresses()
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.fulls.dueReason(term, addresses), u.auditor.isDue(term)
}

func (u *Uploader) isFullDue() bool {
	reason, _ := u.due()
	return reason != ""
}

func (u *Uploader) isFullRequested() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.fulls.requested > u.fulls.served
}

// Marker returns Options.Marker.
func (u *Uploader) Marker() Marker { return u.options.Marker }

// snapshot returns the cursor, and whether a full backup is running, as of one moment.
func (u *Uploader) snapshot() (c cursor, isBackingUp bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.shipper.cursor, u.fulls.isRunning
}
