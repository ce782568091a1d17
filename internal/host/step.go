package host

import "time"

// Part names one of the parts of a host, for a simulator that steps them itself.
type Part uint8

// The parts.
const (
	PartShard Part = iota
	PartWriter
	PartApplier
	PartReader
	PartPreparer
	// PartRest is periodic maintenance, not a separate part: what the preparer and the scrubber do on a timer, with or
	// without input.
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

// Step has one part process its inbox. It replaces the goroutines of Start, and must not be called concurrently. now is
// a monotonic time. Step reports whether the part has more to do.
func (h *Host) Step(p Part, now time.Duration) (more bool) {
	switch p {
	case PartShard:
		return h.shard.stepAt(now)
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
		h.flushMetadata()
		h.scrubber.Step(now)
	case PartSnapshotter:
		return h.snapshotter.Step()
	case PartSender:
		return h.sender.Step(now)
	case PartReceiver:
		return h.receiver.Step(now)
	}
	return false
}

// NextStep returns when the shard must be stepped if it gets no input. Call it after each step of the shard. An idle
// host then skips ticks, and delivers them later, as it does after Start.
func (h *Host) NextStep() time.Duration { return h.shard.nextStep() }

// Slept reports a suspend. Call it before a step of the shard if the clock may have stopped since the last one.
func (h *Host) Slept() { h.shard.noteSuspend() }

// Idle reports whether the part has no input. Three parts must be stepped periodically even then: the shard, PartRest,
// and the sender while the host is Sending.
func (h *Host) Idle(p Part) bool {
	switch p {
	case PartShard:
		return h.shard.inbox.Empty()
	case PartWriter:
		return h.writer.Idle()
	case PartApplier:
		return h.applier.pool.Idle()
	case PartReader:
		return h.reader.inbox.Empty()
	case PartSnapshotter:
		return h.snapshotter.pool.Idle()
	case PartSender:
		return h.sender.Idle()
	case PartReceiver:
		return h.receiver.Idle()
	}
	return p == PartRest || h.preparer.idle()
}

// Sending reports whether snapshots or old entries are being sent to members. If so, PartSender must be stepped
// periodically.
func (h *Host) Sending() bool { return h.sender.Busy() }
