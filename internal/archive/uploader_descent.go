package archive

import (
	"github.com/balsa-raft/balsa/internal/lifecycle/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// continues reports whether the leader may append its log to a history.
func (u *Uploader) continues(all records, h candidate) bool {
	e := u.evidenceFor(all, h)
	// A history that another one has replaced or passed over would make the archive ambiguous if it grew.
	isOpen := h.replacedBy == 0 && !h.passedOver || u.ownership.holds == h.id
	return e.decideDescent(h.head) == descentProven && (isOpen || e.local.Index != 0)
}

// evidenceFor gathers the inputs of decideDescent.
func (u *Uploader) evidenceFor(all records, h candidate) evidence {
	local, _ := u.localPosition(h.head.Index)
	return evidence{
		applied: u.timeline.Last(), local: local, verified: u.verified,
		own:   h.head.Writer == u.id || all.holder(h.id).writer == u.id,
		known: append(u.source.Fingerprints(), u.timeline.around(h.head.Index)...),
	}
}

// verify remembers an archived entry if this member has applied it. After an outage it may be compacted.
func (u *Uploader) verify(p position) {
	if p.Index == 0 || p.Index > u.timeline.Last().Index {
		return
	}
	if local, _ := u.localPosition(p.Index); local.isSame(p) {
		u.verified = p
	}
}

// lookBackEntriesMax bounds the search for the last command. Beyond it, only the entry itself is compared.
const lookBackEntriesMax = 32

// localPosition returns the position of an entry of this member's log.
func (u *Uploader) localPosition(i raft.Index) (p position, ok bool) {
	for at := i; at > 0 && i-at < lookBackEntriesMax && p.Command == ""; at-- {
		entries, err := u.source.Entries(at, at, 1)
		if err != nil {
			break
		}
		if at == i {
			p, ok = positionOf(entries[0]), true
		}
		p.Command = lastCommand(entries)
	}
	return p, ok
}

// hasEntry reports whether an archived entry is in this member's log, or is the last one that it has uploaded.
func (u *Uploader) hasEntry(p position) bool {
	if c, _ := u.snapshot(); c.term != 0 && c.isRestorable() && c.shipped.matches(p) {
		return true
	}
	local, ok := u.localPosition(p.Index)
	return ok && local.matches(p)
}

// addEvidence completes a position that this process uploads, for a leader that will have compacted it.
func (u *Uploader) addEvidence(p *position) {
	p.Writer, p.FirstCommand = u.id, lineage.FirstCommand(u.source.Fingerprints(), logPosition(p.Point))
}
