package revert

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// A crash, or a copy of a running member, loses the fingerprints of the last seconds. Raft would then append another
// log to the recovered entries, and apply both. So Join reads those fingerprints from the log. Their entries may be
// uncommitted, so they are not sent to peers, and prove a fork only if a peer has another start of the same term.

// unsavedTermsMax bounds the terms that Join reads. Earlier ones are compared once their entries are applied.
const unsavedTermsMax = 4

// loadUnsaved reads the fingerprints of the terms after the latest stored one.
func (g *Group) loadUnsaved(state raft.LogState, log lineage.EntryReader) {
	for _, run := range state.Runs[max(0, len(state.Runs)-unsavedTermsMax):] {
		if run.Term <= g.prints.latest.Term {
			continue
		}
		// The WAL reports corruption.
		prints, _ := lineage.StartOfTerm(log, g.id, max(run.First, state.First), state.Last)
		for _, f := range prints {
			g.detector.addUnsaved(f)
			g.prints.unsaved = f
		}
	}
}

func (d *Detector) addUnsaved(f lineage.Fingerprint) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.unsaved = append(d.unsaved[max(0, len(d.unsaved)+1-lineage.FingerprintsMax):], f)
	for i := range d.peerPrints {
		d.compareUnsaved(f, &d.peerPrints[i])
	}
}

// compareUnsaved is compare for an entry that may be uncommitted. The caller holds mu.
func (d *Detector) compareUnsaved(own lineage.Fingerprint, theirs *peerPrints) {
	repeatsTerm := func(f lineage.Fingerprint) bool {
		// Most groups are in the same term. Without the first test, areForked would take half of a host's start.
		return f.Group == own.Group && f.Term == own.Term && areForked(own, f)
	}
	if slices.ContainsFunc(theirs.prints, repeatsTerm) {
		d.compare(own, theirs)
	}
}
