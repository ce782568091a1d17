package check

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// A member with corrupt files may start with a shorter log than it had, but with the same term and vote. It must report
// the repair, vote as if it had lost nothing, and heal.

// scrubWait is the steps and the time that a process's scrubber needs to find all corruption injected while it ran.
type scrubWait struct {
	steps int
	until time.Duration
}

var scrubWaits = cluster.NewProcessNote[scrubWait]()

// Corrupts is called before a file of a member is corrupted.
func Corrupts(m *cluster.Member, name string) {
	CheckerOf(m.W).SnapshotOf(m) // cache it while it is still readable
	d := &m.Disk
	d.Rotten, d.MayReport, d.RottenLog = true, true, d.RottenLog || path.Dir(name) == cluster.LogDir
	if path.Dir(name) == cluster.LogDir && path.Ext(name) == ".tmp" {
		dirStates.Of(m).spareLost = true
	}
	*scrubWaits.Of(m) = scrubWait{steps: 5, until: m.W.Now + 10*time.Second}
}

// before reports whether a log that ends at p is less up to date than one that ends at o.
func (p entryID) before(o entryID) bool {
	return p.term < o.term || p.term == o.term && p.index < o.index
}

func lastOf(g *cluster.Image) entryID { return entryID{g.Last(), g.At(g.Last()).Term} }

// recoveredCorrupt checks the log that a corrupt member has recovered, and records it as the durable one.
func (c *Checker) recoveredCorrupt(m *cluster.Member, has *cluster.Image) {
	d, s := &m.Disk, m.Group.Status()
	if has.Last() == 0 { // only the tombstone may have these
		has.HardState = raft.HardState{CurrentTerm: s.Term, VotedFor: s.VotedFor}
	}
	snapshotTerm := max(c.SnapshotOf(m).Term, has.Base)
	with := d.Durable.Clone()
	Add(&with, c, d.Saving)
	votesAs := func(g *cluster.Image) bool { // a snapshot raises the term
		raised := snapshotTerm > g.HardState.CurrentTerm && has.HardState == raft.HardState{CurrentTerm: snapshotTerm}
		return has.HardState == g.HardState || raised
	}
	switch {
	case votesAs(&d.Durable) && isSubsetOf(has, &d.Durable):
	case votesAs(&with) && isSubsetOf(has, &with):
		c.Saved(m, d.Saving)
	case votesAs(&d.Durable) && c.isLeadersLog(has) && s.Repair != nil:
	// The truncation was lost with the WAL's tail, and a power loss kept it out of the summary.
	default:
		c.W.Fail("Rot", "n%d starts with %v after corruption; durable: %v", m.ID, has, &d.Durable)
	}
	had := with
	if lastOf(&d.Durable).before(lastOf(&had)) {
		had = d.Durable // it has promised only what it would have with or without the interrupted write
	}
	d.Durable, d.Saving, d.Promised = has.Clone(), nil, has.HardState
	for i := range has.First - 1 {
		d.Durable.Entries[i] = c.CommittedEntry(i + 1)
	}
	d.Kept.Stale, d.Kept.Newest = true, snapshot.Meta{}
	replaced := has.First > 1 && had.At(has.First-1).Term != has.Base // by a snapshot that it had received
	if lastOf(has).before(lastOf(&had)) && !replaced {
		d.Lost = append(d.Lost, cluster.DirContent{Log: had})
	}
	if c.IsBehindLostLog(m) && s.Repair == nil {
		c.W.Fail("Rot", "n%d starts with %v and has lost entries, but reports no repair", m.ID, has)
	}
	c.forgetInstalled(m)
}

// isSubsetOf reports whether every entry in g is also in of.
func isSubsetOf(g, of *cluster.Image) bool {
	for i := g.First; i <= g.Last(); i++ {
		if g.At(i) != of.At(i) {
			return false
		}
	}
	return true
}

// isLeadersLog reports whether a log is a prefix of some leader's.
func (c *Checker) isLeadersLog(g *cluster.Image) bool {
	for i := g.First; i <= g.Last(); i++ {
		if c.entries[entryID{i, g.At(i).Term}] != (entryInfo{g.At(i).Sum, g.At(i - 1).Term}) {
			return false
		}
	}
	return true
}

// checkLostLog checks that a member does not vote for a log that is behind one that it has lost.
func (c *Checker) checkLostLog(m *cluster.Member, term raft.Term, candidate raft.NodeID) {
	is := c.campaigns[ballot{member: candidate, term: term}]
	for _, f := range m.Disk.Lost[m.Disk.Outgrown:] {
		if t, i := c.endOf(f); is.before(entryID{i, t}) {
			c.W.Fail("Leader Completeness", "n%d had entry %d of term %d, and votes in term %d for n%d, whose log "+
				"ends with entry %d of term %d", m.ID, i, t, term, candidate, is.index, is.term)
		}
	}
}

// checkHealed is called after each step of the scrubber. A member that has healed is checked like any other again.
func checkHealed(m *cluster.Member) {
	if d := &m.Disk; d.Rotten {
		if scrubWaits.Of(m).steps--; Unhealed(m) == nil {
			m.Logf("has healed")
			d.Rotten, d.RottenLog, d.Kept.Stale = false, false, true
			CheckerOf(m.W).Audit(m)
		}
	}
}

// Unhealed returns why a member that was corrupted does not count as healed, or nil.
func Unhealed(m *cluster.Member) error {
	if !m.Up {
		return errors.New("it is down")
	}
	if err := cmp.Or(m.Host.Err(), m.Group.Err(), m.Group.Status().Repair); err != nil {
		return err
	}
	if u := scrubWaits.Of(m); u.steps > 0 || m.W.Now < u.until {
		return errors.New("its scrubber has not read all files yet")
	}
	if CheckerOf(m.W).IsBehindLostLog(m) {
		return errors.New("it is missing entries, but reports no repair")
	}
	return verifyFiles(m, m.Disk.FS.CrashClone(memfs.CrashConfig{}))
}

// CanHeal reports whether a running member has a leader, is missing no entries, or has a peer with the next missing
// one.
func CanHeal(m *cluster.Member) bool {
	c, s := CheckerOf(m.W), m.Group.Status()
	if s.Leader != 0 || s.Repair == nil {
		return true
	}
	f, lacks := c.lostLog(m)
	if !lacks || s.LastIndex >= f.Log.Last() || f.Log.At(s.LastIndex).Term != s.LastTerm {
		return false
	}
	next := s.LastIndex + 1
	cfg := c.lastConfigurationOf(&f.Log)
	return slices.ContainsFunc(cfg.Members, func(known raft.Member) bool {
		o := m.W.Member(known.ID)
		return o.Up && !o.Recycled && !m.Recycled && o.Disk.Durable.First <= next &&
			o.Disk.Durable.At(next) == f.Log.At(next)
	})
}

func verifyFiles(m *cluster.Member, fs *memfs.FS) error {
	fs.SetCapacity(0)
	for _, name := range cluster.Files(fs, cluster.DataDir) {
		if cluster.Twin(name) != "" && !HasTwin(fs, name) {
			return fmt.Errorf("%s differs from its copy", name)
		}
	}
	if !HasSummary(m) {
		return errors.New("the summary of its WAL is corrupt or missing")
	}
	dir, err := host.ReadDataDir(fs, cluster.DataDir)
	if err != nil {
		return err
	}
	store, err := OpenSnapshots(fs)
	for _, g := range dir.Groups {
		if g.Log.Former.LastIndex > 0 {
			return fmt.Errorf("group %d has the tombstone of a repair", g.ID)
		}
		if err == nil && g.Snapshot.Index > 0 {
			_, err = ReadSnapshot(store, g.Snapshot)
		}
	}
	return err
}

// HasTwin reports whether a metadata file equals its mirror copy.
func HasTwin(fs *memfs.FS, name string) bool {
	b := cluster.Contents(fs, name)
	return b != nil && bytes.Equal(b, cluster.Contents(fs, cluster.Twin(name)))
}

// HasSummary reports whether the summary of a member's WAL is intact, and would be after a power loss.
func HasSummary(m *cluster.Member) bool {
	o := m.LogOptions()
	o.Summary = cluster.SummaryFile
	for _, fs := range []*memfs.FS{m.Disk.FS.KillClone(), m.Disk.FS.CrashClone(memfs.CrashConfig{})} {
		if s, err := wal.Salvage(fs, "no-segments", o); err != nil || !s.Summarized {
			return false
		}
	}
	return true
}

// OpenSnapshots opens the snapshots on a copy of a disk.
func OpenSnapshots(fs *memfs.FS) (*snapshot.Store, error) {
	fs.SetCapacity(0)
	return snapshot.Open(fs, cluster.SnapshotsDir, snapshot.Options{ClusterID: cluster.ClusterID})
}

// ReadSnapshot returns a snapshot's content, up to the first read error.
func ReadSnapshot(store *snapshot.Store, meta snapshot.Meta) ([]byte, error) {
	r, err := store.Read(meta)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}
