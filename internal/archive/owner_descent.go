package archive

import "github.com/balsa-raft/balsa/internal/protocol/lineage"

// continues reports whether the leader may append its log to a history.
func (o *owner) continues(all records, h candidate) bool {
	e := o.evidenceFor(all, h)
	// A history that another one has replaced or passed over would make the archive ambiguous if it grew.
	isOpen := h.replacedBy == 0 && !h.passedOver || o.holds == h.id
	return e.decideDescent(h.head) == descentProven && (isOpen || e.local.Index != 0)
}

// evidenceFor gathers the inputs of decideDescent.
func (o *owner) evidenceFor(all records, h candidate) evidence {
	local, _ := o.localPosition(h.head.Index)
	return evidence{
		applied: o.timeline.Last(), local: local, verified: o.verified,
		own:   h.head.Writer == o.id || all.holder(h.id).writer == o.id,
		known: append(o.source.Fingerprints(), o.timeline.around(h.head.Index)...),
	}
}

// verify remembers an archived entry if this member has applied it. After an outage it may be compacted.
func (o *owner) verify(p position) {
	if p.Index == 0 || p.Index > o.timeline.Last().Index {
		return
	}
	if local, _ := o.localPosition(p.Index); local.isSame(p) {
		o.verified = p
	}
}

// hasClaimed reports whether the claim is for a history of this cluster, or of its clone.
func (o *owner) hasClaimed(c *catalog, h *backupHistory) bool {
	self := lineage.OfCluster(o.options.Cluster, o.source.Incarnations())
	return c.claim.History == h.id && lineage.IsOneCluster(c.claim.writtenBy(), self)
}
