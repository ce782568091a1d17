package datadir

import (
	"cmp"
	"encoding/binary"
	"errors"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// AloneFile marks a directory that has bootstrapped a cluster alone, until there is another voter. It has a member ID,
// u64: zero, or the member of another cluster with the same ID that has connected.
var AloneFile = File{Name: "alone", Noun: "a bootstrap marker", Magic: "BALSAAL1", BodyBytes: 8}

// Stop is the recorded evidence that a member, or some of its groups, must not run. The zero value has none.
type Stop struct {
	Stopped
	Successor uint64      // the cluster that serves in place of the member's own
	Witness   raft.NodeID // a member of an earlier cluster with the same ID
}

// Reason returns the first Kind that the evidence shows, or "". Unlike State.Kind, no other state hides it.
func (s Stop) Reason() Kind {
	switch {
	case len(s.LostWrites) > 0:
		return Forked
	case s.Successor != 0:
		return Fenced
	case s.Witness != 0:
		return BootstrappedTwice
	case len(s.Reverts) > 0 && s.Reverts[0].Position == 0:
		return Superseded
	case len(s.Reverts) > 0:
		return Reverted
	case len(s.Divergences) > 0:
		return Diverged
	}
	return ""
}

// readStop returns the evidence against the member with this manifest. A corrupt file counts as missing.
func readStop(fsys vfs.FS, dir string, m Manifest) (s Stop, failed error) {
	le := binary.LittleEndian
	ok := func(err error) bool {
		if !errors.Is(err, ErrCorrupt) {
			failed = cmp.Or(failed, ioError(err))
		}
		return err == nil
	}
	if stopped, err := ReadStopped(fsys, dir, m.Identity); ok(err) {
		s.Stopped = stopped
	}
	if body, err := FenceFile.Read(fsys, dir); ok(err) && le.Uint64(body) == m.ClusterID {
		s.Successor = le.Uint64(body[8:])
	}
	if body, err := AloneFile.Read(fsys, dir); ok(err) && len(m.PreviousIDs) == 0 { // a new cluster has a unique ID
		s.Witness = raft.NodeID(le.Uint64(body))
	}
	return s, failed
}
