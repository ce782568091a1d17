package snapshot

import (
	"errors"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/readfaults"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestBadSector: for every reader, the snapshot counts as corrupt, so that it is replaced.
func TestBadSector(t *testing.T) {
	const size = 10 * readfaults.SectorBytes
	for _, test := range []struct {
		finder string
		offset int64
		read   func(*Store) error
	}{
		{"Open, in the header", 0, func(s *Store) error { _, _, err := s.Latest(1); return err }},
		{"Open, in the trailer", size, func(s *Store) error { _, _, err := s.Latest(1); return err }},
		{"Verify", size / 2, func(s *Store) error { return s.Verify(at(5)) }},
		{"Stream", size / 2, func(s *Store) error {
			st, err := s.Stream(at(5))
			ok(t, err)
			_, err = st.ReadAt(make([]byte, size), 0)
			return errors.Join(err, st.Close())
		}},
	} {
		d := memfs.New()
		mustPut(t, mustOpen(t, d), at(5), contentOf(at(5), size))
		s := mustOpen(t, readfaults.BadSector(d, filePath(at(5)), test.offset, syscall.EIO))
		err := test.read(s)
		if corrupt, _ := s.Corrupt(1); !errors.Is(err, ErrCorrupt) || len(corrupt) != 1 {
			t.Errorf("%s: the corrupt snapshots are %v, after %v", test.finder, corrupt, err)
		}
	}
}
