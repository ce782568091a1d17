package snapshot

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/balsa-raft/balsa/raft"
)

// Meta is a snapshot's metadata. Group, Index and Term identify the snapshot within a cluster.
type Meta struct {
	Group raft.GroupID
	Index raft.Index // last included index
	Term  raft.Term  // last included term
	// Configuration is the group's configuration at Index, opaque to this package and at most ConfigurationBytesMax
	// long. It must not be modified once it is set.
	Configuration []byte
	// Small means that the content alone does not replace the log: the caller keeps the rest of the state elsewhere.
	// Releases without support for small snapshots reject them.
	Small bool
	// Compressed says that the file holds the content as a gzip stream. Only Create needs it: Read and Receive detect
	// it. 0.1.0 and 0.2.0 reject such a file with ErrUnsupported. It excludes Small.
	Compressed bool
}

// ConfigurationBytesMax bounds Meta.Configuration.
const ConfigurationBytesMax = 32 << 10

func (m Meta) String() string {
	return fmt.Sprintf("group %d index %d term %d", m.Group, m.Index, m.Term)
}

// satisfies reports whether m can be used in place of o, a snapshot at the same index and term.
func (m Meta) satisfies(o Meta) bool { return !m.Small || o.Small }

func (m Meta) validate() error {
	switch {
	case m.Index == 0 || m.Term == 0:
		return errors.New("a snapshot's index and term must be at least 1")
	case m.Small && m.Compressed:
		return errors.New("a small snapshot cannot be compressed")
	case len(m.Configuration) > ConfigurationBytesMax:
		return fmt.Errorf("configuration is %d bytes long; the limit is %d",
			len(m.Configuration), ConfigurationBytesMax)
	}
	return nil
}

// snapshotKey is the group, index and term in a file's name. It orders the snapshots of a group.
type snapshotKey struct {
	group raft.GroupID
	index raft.Index
	term  raft.Term
}

func (m Meta) key() snapshotKey { return snapshotKey{m.Group, m.Index, m.Term} }

func (p snapshotKey) compare(q snapshotKey) int {
	return cmp.Or(cmp.Compare(p.group, q.group), cmp.Compare(p.index, q.index), cmp.Compare(p.term, q.term))
}

const (
	namePrefix = "snap-"
	tempSuffix = ".tmp"  // a Writer's
	partSuffix = ".part" // a Receiver's

	unreadSuffix = ".unread" // see Store.MarkUnread
)

func (p snapshotKey) name() string {
	return fmt.Sprintf("%s%016x-%016x-%016x", namePrefix, p.group, p.index, p.term)
}

// parseName is the inverse of name, and also returns the suffix. ok is false for names that this package did not
// create.
func parseName(name string) (p snapshotKey, suffix string, ok bool) {
	for _, s := range []string{tempSuffix, partSuffix, unreadSuffix} {
		if rest, found := strings.CutSuffix(name, s); found {
			name, suffix = rest, s
			break
		}
	}
	fields := strings.Split(strings.TrimPrefix(name, namePrefix), "-")
	if len(fields) != 3 {
		return snapshotKey{}, "", false
	}
	var n [3]uint64
	for i, field := range fields {
		n[i], _ = strconv.ParseUint(field, 16, 64) // on a parse error, the comparison with name below fails
	}
	p = snapshotKey{raft.GroupID(n[0]), raft.Index(n[1]), raft.Term(n[2])}
	return p, suffix, p.name() == name
}
