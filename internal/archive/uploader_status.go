package archive

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// Status is as balsa.ArchiveStatus.
type Status struct {
	Enabled                       bool
	History                       string
	Index                         raft.Index
	Newest, LastFull              time.Time
	Gaps, Failures, UploadedBytes uint64
	Error                         string
	Conflict, Checking            bool
	Reverts                       uint64
	Advice                        Advice // in Error
}

// Status returns what this member knows about the archive.
func (u *Uploader) Status() Status {
	leads := u.source.Leads()
	u.mu.Lock()
	defer u.mu.Unlock()
	full := &u.shipper.cursor.full
	s := Status{
		Enabled: true, History: full.History, LastFull: full.Last.Time,
		Gaps: u.counts.gaps, Failures: u.counts.failures, Reverts: u.counts.reverts,
		UploadedBytes: u.counts.uploadedBytes,
		Conflict:      u.owner.knownConflict() != nil, Checking: u.isChecking(leads),
	}
	s.Index, s.Newest = u.newestRestorable()
	if err := u.failure(); err != nil {
		s.Error = err.Error()
		s.Advice = adviceIn(err)
	}
	return s
}

// newestRestorable returns Status.Index and Status.Newest. The caller holds mu.
func (u *Uploader) newestRestorable() (raft.Index, time.Time) {
	if u.auditor.result.corrupt != nil {
		return 0, time.Time{}
	}
	newest := u.shipper.restorable
	takesOtherHistory := u.owner.conflict.displaced || u.auditor.result.choice != nil
	isUnreadable := errors.Is(u.shipper.err, ErrUnreadable) || errors.Is(u.auditor.err, ErrUnreadable)
	if takesOtherHistory || isUnreadable || errors.Is(u.shipper.err, errVanished) {
		return newest.Index, time.Time{}
	}
	if until, ok := u.timeline.currentUntil(newest.Index); ok && until.After(newest.Time) {
		return newest.Index, until
	}
	return newest.Index, newest.Time
}

// isChecking returns Status.Checking. The caller holds mu.
func (u *Uploader) isChecking(leads raft.Term) bool {
	if leads == 0 {
		return !u.options.Quiet && u.trial.at.IsZero()
	}
	return !u.shipper.hasAcquired(leads) || !u.auditor.hasAudited(leads)
}

// failure returns Status.Error. A failed trial is reported only if no other error explains it. The caller holds mu.
func (u *Uploader) failure() error {
	found := &u.auditor.result
	err := errors.Join(found.choice, found.corrupt, u.shipper.err, u.fulls.err, u.auditor.err, u.auditor.pruneErr)
	return errors.Join(u.owner.knownConflict(), cmp.Or(err, u.trial.err))
}

// Progress responds to a follower.
func (u *Uploader) Progress(q ProgressQuery) Progress {
	term := u.source.Leads()
	u.mu.Lock()
	defer u.mu.Unlock()
	c := &u.shipper.cursor
	isIntact := u.shipper.isArchiving(term) && u.auditor.result.corrupt == nil
	if !isIntact || c.query() != q {
		return Progress{}
	}
	return Progress{c.shipped.Index, c.shipped.sum(), c.shipped.Writer, u.trial.deletes}
}

// fullRequest is a request for a full backup.
type fullRequest struct {
	number   uint64
	failures uint64 // Status.Failures at the time of the request
}

func (u *Uploader) requestFull() fullRequest {
	u.mu.Lock()
	defer u.mu.Unlock()
	return fullRequest{number: u.fulls.request(), failures: u.counts.failures}
}

// outcome returns the result of a request. It also fails if the log has failed since, which delays a full backup.
func (u *Uploader) outcome(r fullRequest) (done bool, _ error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	switch {
	case u.fulls.served < r.number:
		hasLogFailed := u.shipper.err != nil && u.counts.failures > r.failures
		hasLogFailed = hasLogFailed && !errors.Is(u.shipper.err, errVanished) // that step preceded the request
		return hasLogFailed && !u.fulls.isRunning, u.shipper.err
	case u.fulls.err == nil && u.owner.conflict.displaced:
		return true, fmt.Errorf("the backup is complete, but %w", u.owner.conflict.err)
	}
	return true, u.fulls.err
}
