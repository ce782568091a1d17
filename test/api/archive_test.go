package api_test

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/balsatest"
)

// archived is a cluster with an archive, on a simulated clock.
type archived struct {
	*balsatest.Cluster[*hashedAdder, int, int]
	t       *testing.T
	bucket  *bucket
	archive *balsa.Archive
	writes  []balsa.ArchivePoint // after writes[i] the sum is i+1
}

// hashedAdder reports its sum, plus an injected deviation, as the digest.
type hashedAdder struct {
	adder
	bug int
}

func (a *hashedAdder) Apply(batch iter.Seq[balsa.Entry[int, int]]) error {
	sum := a.value()
	for e := range batch {
		sum += e.Command
		e.SetDigest(balsa.Digest{Version: 1, Sum: uint64(sum + a.bug)})
	}
	return a.adder.Apply(batch)
}

func withArchive(t *testing.T, members int, archive balsa.Archive, test func(*testing.T, *archived)) {
	synctest.Test(t, func(t *testing.T) {
		a := &archived{t: t, bucket: newBucket(), archive: &archive}
		archive.Store = a.bucket
		a.bootstrap(members)
		test(t, a)
	})
}

func (a *archived) bootstrap(members int, change ...func(*balsa.Config)) {
	change = append(change, func(c *balsa.Config) { c.Archive, c.SnapshotLogBytes, c.LogTailBytes = a.archive, 200, 1 })
	a.Cluster = balsatest.NewCluster(a.t, members, func() *hashedAdder { return &hashedAdder{} }, change...)
	a.Leader()
	time.Sleep(100 * time.Millisecond)
}

// write adds 1 twice per second.
func (a *archived) write(n int) {
	a.t.Helper()
	for range n {
		r, err := a.Leader().Node().Propose(a.t.Context(), 1)
		if err != nil {
			a.t.Fatal(err)
		}
		time.Sleep(250 * time.Millisecond)
		a.writes = append(a.writes, balsa.ArchivePoint{Index: r.Index, Time: time.Now()})
		time.Sleep(250 * time.Millisecond)
	}
}

func expectArchived(t *testing.T, a *balsa.Archive, target balsa.ArchiveTarget, want int) balsa.ReplayResult {
	t.Helper()
	m := &hashedAdder{}
	r, err := balsa.ReplayArchive(t.Context(), a, target, m, nil)
	if err != nil || m.value() != want {
		t.Fatalf("restore to %+v: sum %d, error %v; want %d", target, m.value(), err, want)
	}
	return r
}

func expectRejected(t *testing.T, a *balsa.Archive, target balsa.ArchiveTarget, want error, text string) {
	t.Helper()
	_, err := balsa.ReplayArchive(t.Context(), a, target, &hashedAdder{}, nil)
	if !errors.Is(err, want) || !strings.Contains(err.Error(), text) {
		t.Fatalf("restore to %+v: %v; want %v with %q", target, err, want, text)
	}
}

// expectHealthy checks that the leader reports a current backup, and that the backup restores sum.
func (a *archived) expectHealthy(sum int) {
	a.t.Helper()
	if s := a.Leader().Node().Status().Archive; s.Error != "" || time.Since(s.Newest) > 2*time.Second {
		a.t.Fatalf("the status is %+v", s)
	}
	expectArchived(a.t, a.archive, newestMoment, sum)
}

var newestMoment balsa.ArchiveTarget

func TestArchiveSurvivesOutageAndFailover(t *testing.T) {
	withArchive(t, 3, balsa.Archive{FullInterval: 12 * time.Second}, func(t *testing.T, a *archived) {
		a.write(20)
		a.bucket.down.Store(true)
		a.write(30)
		if s := a.Leader().Node().Status().Archive; time.Since(s.Newest) < 15*time.Second || s.Error == "" {
			t.Errorf("status during the outage: %+v", s)
		}
		expectRejected(t, a.archive, newestMoment, errBucketDown, "")
		a.Leader().Kill()
		a.write(10)
		a.bucket.down.Store(false)
		a.write(30)
		time.Sleep(2 * time.Second)
		for i, w := range a.writes[:len(a.writes)-1] {
			expectArchived(t, a.archive, balsa.ArchiveTarget{Index: w.Index}, i+1)
			expectArchived(t, a.archive, balsa.ArchiveTarget{Time: w.Time}, i+1)
		}
		expectArchived(t, a.archive, newestMoment, 90)
		expectRejected(t, a.archive, balsa.ArchiveTarget{Index: 1000}, balsa.ErrNotArchived, "last restorable")
		if s := a.Leader().Node().Status().Archive; time.Since(s.Newest) != 0 || s.Error != "" || s.Gaps != 0 {
			t.Errorf("status after the outage: %+v", s)
		}
		if s := a.Follower().Node().Status(); s.FirstIndex < a.writes[40].Index {
			t.Errorf("a follower still keeps its log from %d", s.FirstIndex)
		}
	})
}

func TestArchiveGap(t *testing.T) {
	withArchive(t, 1, balsa.Archive{LogBytesMax: 1000}, func(t *testing.T, a *archived) {
		a.write(5)
		time.Sleep(2 * time.Second)
		a.bucket.down.Store(true)
		a.write(100)
		a.bucket.down.Store(false)
		time.Sleep(5 * time.Second)
		expectArchived(t, a.archive, newestMoment, 105)
		last := fmt.Sprint("before it is index ", a.writes[4].Index)
		expectRejected(t, a.archive, balsa.ArchiveTarget{Index: a.writes[9].Index}, balsa.ErrNotArchived, last)
		expectRejected(t, a.archive, balsa.ArchiveTarget{Time: a.writes[9].Time}, balsa.ErrNotArchived, last)
		ranges, err := a.archive.Ranges(t.Context(), 0)
		if s := a.Leader().Node().Status().Archive; len(ranges) != 2 || s.Gaps != 1 {
			t.Errorf("ranges %+v, error %v, status %+v", ranges, err, s)
		}
		if _, err := a.archive.Verify(t.Context(), 0); err != nil {
			t.Errorf("a recorded gap fails the verification: %v", err)
		}
	})
}

func TestArchiveRejectsUnknownTimes(t *testing.T) {
	withArchive(t, 3, balsa.Archive{}, func(t *testing.T, a *archived) {
		a.bucket.down.Store(true)
		a.write(2)
		late := a.Follower()
		late.Kill()
		a.write(5)
		late.Start()
		a.write(5)
		if err := a.Leader().Node().TransferLeadership(t.Context(), late.ID); err != nil {
			t.Fatal(err)
		}
		a.bucket.down.Store(false)
		a.write(10)
		for _, w := range a.writes[:7] {
			expectRejected(t, a.archive, balsa.ArchiveTarget{Time: w.Time}, balsa.ErrNotArchived, "without their times")
		}
		expectArchived(t, a.archive, balsa.ArchiveTarget{Time: a.writes[11].Time}, 12)
	})
}

func TestArchiveStaysEncrypted(t *testing.T) {
	withArchive(t, 1, balsa.Archive{Encrypt: encodeBase64}, func(t *testing.T, a *archived) {
		a.Member(1).Stop()
		before := len(a.bucket.Names(""))
		a.archive.Encrypt = nil
		a.Member(1).Start()
		a.write(10)
		if s := a.Leader().Node().Status().Archive; len(a.bucket.Names("")) != before || s.Error == "" {
			t.Errorf("objects %q, status %+v", a.bucket.Names(""), s)
		}
	})
}

func encodeBase64(w io.Writer) (io.WriteCloser, error) {
	return base64.NewEncoder(base64.StdEncoding, w), nil
}

func TestArchiveRetention(t *testing.T) {
	settings := balsa.Archive{FullInterval: 4 * time.Second, Retention: 20 * time.Second}
	withArchive(t, 1, settings, func(t *testing.T, a *archived) {
		a.write(120)
		expectArchived(t, a.archive, balsa.ArchiveTarget{Time: a.writes[80].Time}, 81)
		expectRejected(t, a.archive, balsa.ArchiveTarget{Index: a.writes[50].Index}, balsa.ErrNotArchived, "starts")
		if n, err := a.archive.Verify(t.Context(), 0); err != nil || n != len(a.bucket.backups()) {
			t.Errorf("%d of %d objects are in use: %v", n, len(a.bucket.backups()), err)
		}
	})
}

func TestArchiveCorruption(t *testing.T) {
	withArchive(t, 1, balsa.Archive{FullInterval: 6 * time.Second}, func(t *testing.T, a *archived) {
		a.write(22)
		a.Leader().Stop()
		if r := expectArchived(t, a.archive, newestMoment, 22); r.Compared == 0 || r.Compared != r.Entries {
			t.Errorf("digests were not compared: %+v", r)
		}
		_, err := balsa.ReplayArchive(t.Context(), a.archive, newestMoment, &hashedAdder{bug: 1}, nil)
		if !errors.Is(err, balsa.ErrBadBackup) {
			t.Errorf("restore into a state machine that diverges: %v", err)
		}
		for _, name := range a.bucket.backups() {
			intact := a.bucket.Data(name)
			a.bucket.Set(name, []byte("garbage"))
			if _, err := a.archive.Verify(t.Context(), 0); !errors.Is(err, balsa.ErrBadBackup) {
				t.Errorf("verify with corrupt %s: %v", name, err)
			}
			m := &hashedAdder{}
			_, err := balsa.ReplayArchive(t.Context(), a.archive, newestMoment, m, nil)
			rejected := strings.HasPrefix(name, "log/") && strings.Contains(fmt.Sprint(err), "last restorable moment")
			if !rejected && (err != nil || m.value() != 22) { // either full backup can replace the other
				t.Errorf("restore with corrupt %s: sum %d, error %v", name, m.value(), err)
			}
			a.bucket.Set(name, intact)
		}
	})
}

func TestArchiveOfAnotherCluster(t *testing.T) {
	withArchive(t, 1, balsa.Archive{}, func(t *testing.T, a *archived) {
		a.write(5)
		first := a.Leader().Node().Status().Archive.History
		a.Leader().Stop()
		a.bootstrap(1, func(c *balsa.Config) { c.UnsafeBootstrap = true })
		a.write(20)
		expectRejected(t, a.archive, newestMoment, balsa.ErrAmbiguousHistory, first)
		expectArchived(t, a.archive, balsa.ArchiveTarget{History: first}, 5)
		s := a.Leader().Node().Status().Archive
		if err := a.Leader().Node().ArchiveNow(t.Context()); !s.Conflict || !s.Newest.IsZero() || err == nil {
			t.Errorf("the status is %+v, and a full backup returns %v", s, err)
		}
		if err := a.archive.Promote(t.Context(), 0, s.History[:6]); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * time.Second)
		a.expectHealthy(20)
	})
}

func TestArchiveThatHangsDelaysNothing(t *testing.T) {
	withArchive(t, 1, balsa.Archive{}, func(t *testing.T, a *archived) {
		a.bucket.hung.Store(true)
		start := time.Now()
		a.write(10)
		if a.Leader().Stop(); time.Since(start) > 8*time.Second {
			t.Errorf("5 s of writes and a shutdown took %v", time.Since(start))
		}
	})
}

// TestFailedMemberSkipsTheArchive: it cannot read its log, and may have to restart before its peers elect a leader.
func TestFailedMemberSkipsTheArchive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newBucket()
		m := balsatest.NewCluster(t, 1, func() *faulty { return &faulty{} },
			func(c *balsa.Config) { c.Archive = &balsa.Archive{Store: store} }).Leader()
		awaitFullBackup(t, m.Node())
		store.hung.Store(true)
		m.Propose(1) // with nothing left to archive, no shutdown would wait
		if _, err := m.Node().Propose(t.Context(), -1); !errors.Is(err, balsa.ErrFailed) {
			t.Fatalf("a command that fails the state machine returned %v", err)
		}
		await(t, m.Node().Done()) // the proposal fails before the member does
		start := time.Now()
		if m.Stop(); time.Since(start) > 0 {
			t.Errorf("Close waited for %v", time.Since(start))
		}
	})
}

func TestArchiveEncryption(t *testing.T) {
	withArchive(t, 3, balsa.Archive{Encrypt: encodeBase64}, func(t *testing.T, a *archived) {
		a.write(5)
		a.Leader().Kill()
		a.write(5)
		a.Leader().Stop()
		expectRejected(t, a.archive, newestMoment, balsa.ErrArchiveEncrypted, "no key")
		decrypt := func(r io.Reader) (io.Reader, error) { return base64.NewDecoder(base64.StdEncoding, r), nil }
		expectArchived(t, &balsa.Archive{Store: a.bucket, Decrypt: decrypt}, newestMoment, 10)
	})
}

func awaitFullBackup(t *testing.T, n *balsa.Node[int, int]) {
	t.Helper()
	eventually(t, "a full backup", func() bool { return n.Status().Archive.Index > 0 })
}

// TestRestoreArchive loses the only disk three times, and the disk has no space for snapshots.
func TestRestoreArchive(t *testing.T) {
	archive := &balsa.Archive{Store: balsa.DirStore(filepath.Join(t.TempDir(), "new"))}
	expectRejected(t, archive, newestMoment, os.ErrNotExist, "")
	c := newCluster(t, 1, func(c *balsa.Config) {
		c.Archive, c.MaySnapshot = archive, func(int64) error { return errors.New("disk full") }
	})
	awaitFullBackup(t, c.nodes[0])
	session := c.session(0)
	ticket, err := session.NewRequest(5)
	state := session.State()
	c.expectResult(ticketOf(t, ticket, err), 5)
	for round := range 3 {
		c.add(0, 1)
		c.stop(0)
		for _, want := range []error{balsa.ErrDataDirNotEmpty, nil} {
			_, err := balsa.RestoreArchive(t.Context(), c.config(0), archive, newestMoment, &adder{})
			if !errors.Is(err, want) {
				t.Fatalf("round %d: %v, want %v", round, err, want)
			} else if err != nil {
				os.RemoveAll(c.config(0).Dir)
			}
		}
		c.start(0)
		awaitFullBackup(t, c.nodes[0])
	}
	retry, err := c.resume(0, state).Retry(1, 5)
	if c.expectResult(ticketOf(t, retry, err), 5); c.read(0) != 8 {
		t.Errorf("the sum is %d, want 8", c.read(0))
	}
}

func TestArchiveOfRevertedCluster(t *testing.T) {
	archive := &balsa.Archive{Store: newBucket()}
	c := newCluster(t, 1, func(c *balsa.Config) { c.Archive = archive })
	awaitFullBackup(t, c.nodes[0])
	first := c.nodes[0].Status().Archive.History
	copyAndRevert(t, c)
	eventually(t, "a new history", func() bool {
		s := c.nodes[0].Status().Archive
		return s.History != first && s.Index > 0
	})
	if got := c.nodes[0].Status().Archive.Reverts; got != 1 {
		t.Errorf("%d reverts, want 1", got)
	}
	c.stop(0)
	expectArchived(t, archive, newestMoment, 1)
	expectArchived(t, archive, balsa.ArchiveTarget{History: first}, 100)
}

// copyAndRevert copies the only member's directory, and adds 100. Then it puts the copy back, and adds 1.
func copyAndRevert(t *testing.T, c *cluster) {
	t.Helper()
	dir := c.config(0).Dir
	c.stop(0)
	if err := os.CopyFS(dir+".old", os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	c.start(0)
	awaitFullBackup(t, c.nodes[0])
	c.add(0, 100)
	if got := c.nodes[0].Status().Archive.Reverts; got != 0 {
		t.Errorf("%d reverts after a restart", got)
	}
	c.stop(0)
	if err := errors.Join(os.RemoveAll(dir), os.Rename(dir+".old", dir)); err != nil {
		t.Fatal(err)
	}
	c.start(0)
	c.add(0, 1) // the same index and term as the 100
}

// TestMoveAfterRevert: the history that a revert has abandoned does not make a later move look like another revert.
func TestMoveAfterRevert(t *testing.T) {
	archive := &balsa.Archive{Store: newBucket()}
	c := newCluster(t, 1, func(c *balsa.Config) { c.Archive = archive })
	awaitFullBackup(t, c.nodes[0])
	history := c.nodes[0].Status().Archive.History
	expectNewHistory := func(cause string, reverts uint64) {
		t.Helper()
		eventually(t, "a new history after "+cause, func() bool {
			s := c.nodes[0].Status().Archive
			return s.History != history && s.Index > 0 && !s.Newest.IsZero() && !s.Checking
		})
		s := c.nodes[0].Status().Archive
		if history = s.History; s.Reverts != reverts {
			t.Errorf("%d reverts after %s, want %d", s.Reverts, cause, reverts)
		}
	}
	copyAndRevert(t, c)
	expectNewHistory("a revert", 1)
	c.stop(0)
	c.members = []balsa.Member{{ID: 1, Address: c.address(0)}}
	c.start(0)
	expectNewHistory("a move", 0)
	copyAndRevert(t, c)
	expectNewHistory("a revert at the new address", 1)
}

func TestArchiveOfGroups(t *testing.T) {
	archive := &balsa.Archive{Store: balsa.DirStore(t.TempDir())}
	f := newFleet(t, 1, func(c *balsa.Config) { c.Archive = archive })
	for id := range balsa.GroupID(6) {
		m, sum := f.joinAll(id + 1)[0], int(id+1)
		awaitFullBackup(t, m.Node)
		m.add(t, sum, sum)
		m.Close()
		var backup bytes.Buffer
		_, err := balsa.ReplayArchive(t.Context(), archive, balsa.ArchiveTarget{Group: id + 1}, &adder{}, &backup)
		if err == nil {
			_, err = f.hosts[0].Restore(id+100, &backup)
		}
		if err != nil {
			t.Fatal(err)
		}
		f.join(0, balsa.GroupConfig{ID: id + 100}).expect(t, sum)
	}
}
