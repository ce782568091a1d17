package host

import (
	"sync"
	"time"
)

// Part names one of the parts of a host, for a simulator that steps them itself.
type Part uint8

// The parts.
const (
	PartShard Part = iota
	PartWriter
	PartApplier
	PartReader
	PartPreparer
	// PartRest is no part of its own. It is what the preparer and the scrubber do now and then, whether or not
	// something has come in.
	PartRest
	PartSnapshotter
	PartSender
	PartReceiver
	PartCount
)

func (p Part) String() string {
	return [...]string{
		"shard", "writer", "applier", "reader", "preparer", "rest", "snapshotter", "sender", "receiver",
	}[p]
}

// Step lets one part do what has come in for it. It replaces the goroutines of Start, and must not be called by
// two goroutines at once. now is the time since some fixed moment, and never goes back. Step reports whether the
// part has more to do.
func (h *Host) Step(p Part, now time.Duration) (more bool) {
	switch p {
	case PartShard:
		return h.shard.Step(func() time.Duration { return now })
	case PartWriter:
		return h.writer.Step()
	case PartApplier:
		return h.applier.Step()
	case PartReader:
		return h.reader.Step()
	case PartPreparer:
		h.preparer.Step()
	case PartRest:
		h.preparer.Rest()
		h.scrubber.step(now)
	case PartSnapshotter:
		return h.snapshotter.Step()
	case PartSender:
		return h.sender.Step(now)
	case PartReceiver:
		return h.receiver.Step()
	}
	return false
}

// Slept is called before a step of the shard if the clock may have stood still since the last one, as it does
// while a machine is suspended.
func (h *Host) Slept() { h.shard.slept = true }

// Idle reports whether nothing has come in for the part. Because time passes, three parts have to be stepped now
// and then all the same: the shard, PartRest, and the sender while the host is Sending.
func (h *Host) Idle(p Part) bool {
	switch p {
	case PartShard:
		return h.shard.inbox.Empty()
	case PartWriter:
		return h.writer.inbox.Empty() && !h.writer.saved
	case PartApplier:
		return h.applier.pool.Idle()
	case PartReader:
		return h.reader.inbox.Empty()
	case PartSnapshotter:
		return h.snapshotter.pool.Idle()
	case PartSender:
		return h.sender.inbox.Empty()
	case PartReceiver:
		return h.receiver.inbox.Empty()
	}
	return p == PartRest || len(h.preparer.inbox.Woken()) == 0
}

// Sending reports whether snapshots or old entries are on their way to members. PartSender then has to be stepped
// now and then.
func (h *Host) Sending() bool { return h.sender.Busy() }

// pools have what callers of this host have waited with, for others to use again. No two hosts share it: a channel that
// was made in a bubble of testing/synctest can be used only there.
type pools struct {
	signals sync.Pool // channels of proposals that have ended
}

func (p *pools) signal() chan struct{} {
	if c, ok := p.signals.Get().(chan struct{}); ok {
		return c
	}
	return make(chan struct{}, 1)
}
