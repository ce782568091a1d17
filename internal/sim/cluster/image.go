package cluster

import (
	"fmt"

	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// Image is a model of a log's content: the hard state, and a checksum for each entry.
type Image struct {
	HardState raft.HardState
	First     raft.Index // the first index; earlier entries were committed and compacted
	Base      raft.Term  // the term of entry First-1
	Entries   []EntrySum // from index 1 on
}

// EntrySum is an entry's term and checksum.
type EntrySum struct {
	Term raft.Term
	Sum  uint64 // of type and data
}

func SumOf(e *raft.Entry) EntrySum {
	return EntrySum{Term: e.Term, Sum: loop.MixBytes(uint64(e.Type), e.Data)}
}

// ReadImage reads the log on a disk. Like every recovery it modifies the disk, so pass a copy.
func ReadImage(fs *memfs.FS, o wal.Options) (Image, error) {
	fs.SetCapacity(0) // recovery must not fail for lack of space
	l, err := wal.Open(fs, LogDir, o)
	if err != nil {
		return Image{}, err
	}
	defer l.Close()
	g := Image{First: 1}
	if found := l.Group(Group); found.FirstIndex > 0 {
		g.HardState, g.First, g.Base = found.HardState, found.FirstIndex, found.BaseTerm
		g.Entries = make([]EntrySum, g.First-1)
		if g.First > 1 {
			g.Entries[g.First-2].Term = g.Base
		}
		for next := found.FirstIndex; next <= found.LastIndex; {
			es, err := l.Entries(found.Group, next, found.LastIndex, 1<<20)
			if err != nil {
				return Image{}, err
			}
			for i := range es {
				g.Entries = append(g.Entries, SumOf(&es[i]))
			}
			next += raft.Index(len(es))
		}
	}
	return g, nil
}

func (g *Image) Last() raft.Index { return raft.Index(len(g.Entries)) }

// At returns entry i, or a zero one if there is none.
func (g *Image) At(i raft.Index) EntrySum {
	if i == 0 || i > g.Last() {
		return EntrySum{}
	}
	return g.Entries[i-1]
}

// Describe says what the log has at entry i.
func (g *Image) Describe(i raft.Index) string {
	if i > g.Last() {
		return fmt.Sprintf("only entries up to %d", g.Last())
	}
	return fmt.Sprintf("one of term %d", g.At(i).Term)
}

func (g *Image) Clone() Image {
	return Image{HardState: g.HardState, First: g.First, Base: g.Base, Entries: append([]EntrySum(nil), g.Entries...)}
}

func (g *Image) Equal(h *Image) bool {
	if g.HardState != h.HardState || g.First != h.First || g.Base != h.Base || len(g.Entries) != len(h.Entries) {
		return false
	}
	for i := int(g.First) - 1; i < len(g.Entries); i++ {
		if g.Entries[i] != h.Entries[i] {
			return false
		}
	}
	return true
}

func (g *Image) String() string {
	return fmt.Sprintf("term %d, a vote for n%d and entries %d..%d (t%d)",
		g.HardState.CurrentTerm, g.HardState.VotedFor, g.First, g.Last(), g.At(g.Last()).Term)
}
