package archive

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"
)

const (
	// replayParts bounds the replay of a restore: a full backup is due after this many times PartBytes of log, or twice
	// the size of the state if that is more.
	replayParts = 64
	// backoffRoundsMax is the longest pause after a failed full backup, in LogIntervals.
	backoffRoundsMax = 32
)

// StepFull takes a full backup if one is due, and then prunes the archive.
func (u *Uploader) StepFull(ctx context.Context) {
	reason := u.fullReason()
	if reason == "" {
		return
	}
	var previous header
	u.update(func() { previous, u.backingUp = u.full, true })
	err := u.takeFull(ctx, previous, reason)
	u.update(func() { u.endFull(err) })
	u.report(ctx, "take a full backup", &u.fullErr, err)
	if err != nil {
		return
	}
	if err := u.prune(ctx, previous.History); err != nil && ctx.Err() == nil {
		u.update(func() { u.status.Failures++ })
		u.options.Logger.Warn("failed to prune the archive; will retry after the next full backup", "error", err)
	}
}

// endFull sets the pause before the next attempt. The caller holds mu.
func (u *Uploader) endFull(err error) {
	u.backingUp = false
	if err == nil {
		u.backoff = 0
		return
	}
	u.failedAt = u.timeline.Now()
	u.backoff = min(max(2*u.backoff, u.options.LogInterval), backoffRoundsMax*u.options.LogInterval)
}

// fullReason returns why a full backup is due, or nothing.
func (u *Uploader) fullReason() string {
	term := u.source.Leads()
	u.mu.Lock()
	defer u.mu.Unlock()
	switch {
	case term == 0 || term != u.term || u.since(u.failedAt) < u.backoff:
	case u.full.Last.Index == 0:
		return "first"
	case !u.isRestorable():
		return "gap"
	case u.logErr != nil:
	case u.contested:
		return "copy"
	case u.since(u.full.Last.Time) >= u.options.FullInterval:
		return "schedule"
	case u.logBytes >= max(replayParts*int64(u.options.PartBytes), 2*u.full.Bytes):
		return "log size"
	default:
		u.fullErr = nil // another leader has taken the one that failed here
	}
	return ""
}

// takeFull streams the state to the store, so it needs no disk space. The manifest comes last, and makes it count.
func (u *Uploader) takeFull(ctx context.Context, previous header, reason string) error {
	if previous.History == "" { // the cursor was reset since the backup became due
		return nil
	}
	pinned, err := u.source.Pin(ctx)
	if err != nil {
		return fmt.Errorf("snapshot the state machine: %w", err)
	}
	local, _ := u.localPosition(pinned.Index)
	w := partWriter{ctx: ctx, uploader: u, manifest: object{header: header{
		History: previous.History, Started: previous.Started, Replaces: previous.Replaces, Reason: reason,
		Cluster: u.options.Cluster, Member: u.options.Member, Incarnations: u.source.Incarnations(),
		Last: position{pinned.Point, local.Hash}, Configuration: pinned.Configuration,
		Encrypted: u.archive.Encrypt != nil,
	}}}
	m := &w.manifest
	if err = pinned.Write(&w); err == nil {
		w.flush()
	}
	if err = cmp.Or(w.err, err); err != nil { // the state machine may ignore the writer's error
		u.archive.delete(ctx, m.partNames()...) // or retries would fill the store; prune deletes what is left
		return err
	}
	data, err := m.appendTo(nil)
	if err == nil {
		err = u.put(ctx, fullDir+m.History+"-"+backupID(pinned.Point)+"-"+checksum(data), data)
	}
	if err != nil {
		return err
	}
	u.update(func() { u.completed(m.header) })
	u.options.Logger.Info("took a full backup", "history", m.History, "index", uint64(pinned.Index), "bytes", m.Bytes,
		"reason", reason, "took", u.since(pinned.Time).Round(time.Millisecond).String())
	return nil
}

// completed moves the cursor to a new manifest. The caller holds mu.
func (u *Uploader) completed(m header) {
	if u.full.History != m.History || u.full.Last.Index > m.Last.Index {
		return
	}
	if u.full.Last.Index == 0 {
		u.shipped = m.Last
	}
	u.full, u.logBytes, u.contested = m, 0, false
}

// partWriter uploads a stream in parts, and lists them in a manifest.
type partWriter struct {
	ctx      context.Context
	uploader *Uploader
	manifest object
	buffer   []byte
	err      error
}

func (w *partWriter) Write(b []byte) (written int, err error) {
	size := w.uploader.options.PartBytes
	for w.err = cmp.Or(w.err, w.ctx.Err()); written < len(b) && w.err == nil; {
		n := min(len(b)-written, size-len(w.buffer))
		w.buffer = append(w.buffer, b[written:written+n]...)
		if written += n; len(w.buffer) == size {
			w.flush()
		}
	}
	return written, w.err
}

func (w *partWriter) flush() {
	if w.err != nil || len(w.buffer) == 0 {
		return
	}
	var data []byte
	m := &w.manifest
	// With the member's ID no two uploaders share a part, which the one that fails would delete.
	if data, w.err = w.uploader.archive.encode(header{Member: m.Member}, w.buffer); w.err != nil {
		return
	}
	sum := checksum(data)
	w.err = w.uploader.put(w.ctx, m.partName(len(m.Parts), sum), data)
	m.Parts, m.Bytes, w.buffer = append(m.Parts, sum), m.Bytes+int64(len(w.buffer)), w.buffer[:0]
}

// prune deletes what no restore within the retention needs. It never touches another history.
func (u *Uploader) prune(ctx context.Context, id string) error {
	all, err := u.archive.histories(ctx)
	i := slices.IndexFunc(all, func(h *history) bool { return h.id == id && len(h.fulls) > 0 })
	if i < 0 {
		return err
	}
	// The count keeps a clock that jumps ahead from deleting the whole retention window.
	fulls, least := all[i].fulls, max(2, int64(u.options.Retention/u.options.FullInterval))
	for int64(len(fulls)) > least && u.timeline.Now().Sub(fulls[1].Last.Time) >= u.options.Retention {
		fulls = fulls[1:]
	}
	if len(fulls) == len(all[i].fulls) { // the listing may lack an older manifest, whose objects must stay
		return nil
	}
	// Manifests first, so that none is left without its parts.
	oldest := fulls[0].Last.Point
	for _, r := range []struct{ dir, after, before string }{
		{fullDir, id, id + "-" + backupID(oldest)},
		{dataDir(id), "", backupID(oldest)},
		{logDir(id), "", fmt.Sprintf("%016x", uint64(oldest.Index+1))},
	} {
		names, err := u.archive.list(ctx, r.dir, r.after)
		if err != nil {
			return err
		}
		n, _ := slices.BinarySearch(names, r.dir+r.before)
		if err := u.archive.delete(ctx, names[:n]...); err != nil {
			return err
		}
	}
	return nil
}
