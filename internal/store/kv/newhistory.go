package kv

import (
	"cmp"
	"encoding/binary"
)

// A cluster that is made from old data starts a new history, whose revisions are above all that clients may have seen
// (ADR 48). A restore cannot choose that revision, because hosts that restore separately must get equal states. So it
// records that a new history is due, and a member of the new cluster logs the revision.

// NewHistoryStatus is what a store records of a restore or a recovery. At most one field is set.
type NewHistoryStatus struct {
	Cluster uint64 // NewHistoryRequest.Cluster of the last history that has started with this store
	DueFrom int64  // the revision of the old data, until a new history has started
}

// IsDue reports whether the store waits for a new history.
func (h NewHistoryStatus) IsDue() bool { return h.DueFrom != 0 }

// NewHistoryRequest raises the revision, and compacts all earlier ones. It has no effect if it repeats the last one's
// Cluster, so each member may propose it.
type NewHistoryRequest struct {
	Cluster   uint64 // the ID of the new cluster or, in one that keeps its ID, of the history; not zero
	Revision  int64  // the first revision of the new history; the store's revision grows by at least one
	EndLeases bool   // end the leases that exist now
}

// Check validates the request without reading the store.
func (r *NewHistoryRequest) Check() error {
	if r.Cluster == 0 || r.Revision < 0 || r.Revision > numberMax {
		return ErrInvalidCommand
	}
	return nil
}

// startHistory applies a NewHistoryRequest that has passed Check.
func (v *view) startHistory(r *NewHistoryRequest) error {
	s := v.s
	//mutant:false 2 kv-history-started-twice
	if s.newHistory != nil && s.newHistory.Cluster == r.Cluster {
		return nil
	}
	if r.EndLeases {
		if err := s.leases.endAll(); err != nil {
			return err
		}
	}
	v.current = min(max(r.Revision, s.current+1), numberMax)
	s.compacted = v.current
	s.newHistory = &NewHistoryStatus{Cluster: r.Cluster}
	return nil
}

// rejectIfHistoryDue keeps a command from using a revision that the old cluster may have used.
func (s *state) rejectIfHistoryDue(c *Command) error {
	if s.newHistory == nil || !s.newHistory.IsDue() {
		return nil
	}
	if c.Put != nil || c.DeleteRange != nil || c.Txn != nil || c.LeaseRevoke != nil {
		return ErrHistoryDue
	}
	return nil
}

// RequireNewHistory makes the store reject writes until it has applied a NewHistoryRequest. It also adds raise to the
// revision, compacts, and may end the leases. Call it before anything else uses the store.
func (s *Store) RequireNewHistory(raise int64, endLeases bool) error {
	if endLeases {
		if err := s.leases.endAll(); err != nil {
			return err
		}
	}
	s.newHistory = &NewHistoryStatus{DueFrom: s.current}
	notes := s.encodeNotes(dirtyNotes{grants: true, history: true, auth: s.auth})
	// Without the compaction, the state would depend on how much of its history the restore has loaded.
	return cmp.Or(s.commitOffline(notes), s.raise(raise, true))
}

// NewHistoryStatus returns what the store records of a restore or a recovery. It does not lock the store.
func (s *Store) NewHistoryStatus() NewHistoryStatus {
	if h := s.visibleNewHistory.Load(); h != nil {
		return *h
	}
	return NewHistoryStatus{}
}

// appendHistory appends the payload of the history block, and of the note.
func appendHistory(b []byte, h *NewHistoryStatus) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(b, h.Cluster), uint64(h.DueFrom))
}

func (d *decoder) history() *NewHistoryStatus {
	cluster, dueFrom := d.uvarint(), d.uvarint()
	if dueFrom > numberMax || cluster != 0 && dueFrom != 0 {
		d.fail("invalid history: started by cluster %x, and due from revision %d", cluster, dueFrom)
	}
	return &NewHistoryStatus{Cluster: cluster, DueFrom: int64(dueFrom)}
}

// historyBlock reads the history block.
func (l *snapshotLoader) historyBlock(d *decoder) { l.newHistory = d.history() }

const (
	historyEndLeases uint64 = 1 << iota
	historyFlags            = iota
)

func appendNewHistory(b []byte, r *NewHistoryRequest) []byte {
	b = binary.AppendUvarint(b, flag(r.EndLeases, historyEndLeases))
	return binary.AppendVarint(binary.AppendUvarint(b, r.Cluster), r.Revision)
}

func (d *decoder) newHistory() *NewHistoryRequest {
	flags := d.flags(historyFlags)
	return &NewHistoryRequest{Cluster: d.uvarint(), Revision: d.varint(), EndLeases: flags&historyEndLeases != 0}
}
