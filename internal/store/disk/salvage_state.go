package disk

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// holesIn returns the holes that may have had rows of a kind.
func (s *salvager) holesIn(kind byte) [][2][]byte {
	return slices.DeleteFunc(slices.Clone(s.holes), func(h [2][]byte) bool {
		return bytes.Compare(h[0], []byte{kind + 1}) >= 0 || bytes.Compare(h[1], []byte{kind}) < 0
	})
}

// copyState writes the merged rows to the target.
func (s *salvager) copyState() {
	r := &s.result
	state := s.readState()
	notes, leases := s.readNotes()
	holes := s.holesIn(kindVersion)
	// Each version has an event with its key. So if all events are readable, they identify the versions in the holes.
	named := len(holes) > 0 && s.addLostVersions()
	if !named {
		for _, h := range holes {
			from, _ := parseVersion(h[0], new(kv.Stored)) // empty for a row of another kind
			to, _ := parseVersion(h[1], new(kv.Stored))
			r.Ranges = append(r.Ranges, [2]string{string(from), string(to)})
		}
	}
	batch := kv.DiskBatch{State: kv.DiskState{Current: state.Current, Compacted: state.Current}}
	committed := int64(0)
	s.eachCurrent(state.Current, named, func(key string, v kv.Stored, row rowState) {
		if row == rowValueLost {
			r.Lost = append(r.Lost, key)
		} else if row == rowValueInferred || !leases[v.Lease] {
			r.Uncertain = append(r.Uncertain, key)
		}
		if !leases[v.Lease] {
			v.Lease = 0
		}
		batch.Changes = append(batch.Changes, kv.DiskChange{Key: key, Now: v})
		batch.State.Keys++
		if batch.State.Bytes += v.Bytes(len(key)); batch.State.Bytes-committed > bulkBytesMax {
			s.setErr(s.Target.Commit(&batch))
			batch.Changes, committed = nil, batch.State.Bytes
		}
	})
	batch.Notes, batch.State.Index, batch.State.Term = notes, state.Index, state.Term
	s.setErr(s.Target.Commit(&batch))
	r.Missing = max(0, state.Keys-batch.State.Keys)
	if !r.Ahead && state.Keys != batch.State.Keys && len(r.Ranges) == 0 {
		r.Ranges = [][2]string{{}}
	}
	r.Inexact = r.Inexact || r.Ahead || r.Metadata || len(r.Ranges)+len(r.Uncertain) > 0
}

// readState returns the newest readable state record. If a newer one is lost, it has the revision of the newest key.
func (s *salvager) readState() kv.DiskState {
	state := kv.DiskState{Current: 1}
	if row, b := s.get(stateKey); row >= rowValueInferred {
		parseState(b[9:], &state)
	}
	if len(s.holesIn(kindState)) == 0 {
		return state
	}
	// Each batch ends with the state record, so a note or version with a higher sequence number is of a later batch.
	_, record := s.get(stateKey)
	s.each(kindNote, func(key []byte, _ rowState, _ []byte) {
		_, note := s.get(key)
		s.result.Ahead = s.result.Ahead || bytes.Compare(note[:8], record) > 0
	})
	s.each(kindVersion, func(key []byte, _ rowState, _ []byte) {
		var v kv.Stored
		if _, err := parseVersion(key, &v); err == nil && v.ModRevision > state.Current {
			state.Current, s.result.Ahead = v.ModRevision, true
		}
	})
	return state
}

// readNotes returns the readable notes, and the IDs of their leases. The names are those of package kv.
func (s *salvager) readNotes() (notes []kv.DiskNote, leases map[int64]bool) {
	leases = map[int64]bool{0: true}
	s.result.Metadata = s.result.Metadata || len(s.holesIn(kindNote)) > 0
	s.each(kindNote, func(key []byte, row rowState, value []byte) {
		name := string(key[1 : len(key)-1])
		s.result.Metadata = s.result.Metadata || row != rowIntact && name != "members" // a backup has no members
		if row == rowValueLost || name == "unfinished" {                               // eachCurrent skips that command
			return
		}
		if id, n := binary.Varint(value); n > 0 && strings.HasPrefix(name, "lease/") {
			leases[id] = true
		}
		notes = append(notes, kv.DiskNote{Name: name, Value: bytes.Clone(value)})
	})
	return notes, leases
}

// addLostVersions adds a version without a value for each event whose version is missing. Otherwise the previous
// version would be mistaken for the current one. It reports whether all events are readable.
func (s *salvager) addLostVersions() (complete bool) {
	complete = len(s.holesIn(kindEvent)) == 0
	s.each(kindEvent, func(key []byte, _ rowState, value []byte) {
		m, errKey := parseEvent(key)
		c, err := parseChange(value)
		if errKey != nil || err != nil {
			complete = false
			return
		}
		v := kv.Stored{Version: kv.Version{ModRevision: m.mod}, Sub: m.sub}
		if !c.deletes {
			v.CreateRevision, v.Version.Version = cmp.Or(c.before.CreateRevision, m.mod), c.before.Version.Version+1
		}
		version := appendVersion(nil, c.key, &v)
		if row, _ := s.get(version); row == rowAbsent {
			s.merge(version, 0, rowValueLost, nil)
			s.result.Inexact = true // its lease is unknown
		}
	})
	return complete
}

// eachCurrent visits the keys that exist at a revision. With needEvent it skips versions without an event: those were
// trimmed, by a row that is now in a hole.
func (s *salvager) eachCurrent(revision int64, needEvent bool, visit func(string, kv.Stored, rowState)) {
	last := ""
	s.each(kindVersion, func(b []byte, row rowState, value []byte) {
		var v kv.Stored
		key, err := parseVersion(b, &v)
		if s.setErr(err); err != nil || v.ModRevision > revision || string(key) == last {
			return
		}
		last = string(key)
		if needEvent {
			if event, _ := s.get(appendEvent(nil, position{v.ModRevision, v.Sub})); event <= rowDeleted {
				return
			}
		}
		if v.Value, v.Length = bytes.Clone(value), len(value); v.Version.Version > 0 {
			visit(last, v, row)
		}
	})
}
