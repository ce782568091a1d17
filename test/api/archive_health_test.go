package api_test

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/balsatest"
)

// TestArchiveHeals corrupts an archive. A restore must work again within 150 LogIntervals, which are five minutes by
// default, and without any write.
func TestArchiveHeals(t *testing.T) {
	remove := func(b *bucket, name string) { b.Remove(name) }
	garble := func(b *bucket, name string) { b.Set(name, []byte("garbage")) }
	for _, dir := range []string{"full/", "data/", "log/", "owner/", ""} {
		for verb, corrupt := range map[string]func(*bucket, string){"remove": remove, "garble": garble} {
			for _, which := range []string{"first", "middle", "last", "all"} {
				if verb == "remove" && which == "all" && dir == "" { // see TestEmptiedBucket
					continue
				}
				t.Run(verb+" "+which+" of "+dir, func(t *testing.T) {
					const interval = 100 * time.Millisecond
					withArchive(t, 1, balsa.Archive{LogInterval: interval}, func(t *testing.T, a *archived) {
						a.write(5)
						time.Sleep(90 * interval)
						names := a.bucket.Names(dir)
						positions := map[string]int{"first": 0, "middle": len(names) / 2, "last": len(names) - 1}
						if i, one := positions[which]; one {
							names = names[i : i+1]
						}
						for _, name := range names {
							corrupt(a.bucket, name)
						}
						time.Sleep(150 * interval)
						a.expectHealthy(5)
					})
				})
			}
		}
	}
}

// TestArchiveReportsCorruption: the leader reports no backup while it cannot take the full backup that repairs the
// archive.
func TestArchiveReportsCorruption(t *testing.T) {
	withArchive(t, 1, balsa.Archive{}, func(t *testing.T, a *archived) {
		a.write(5)
		a.bucket.Remove(a.bucket.Names("data/")[0])
		if ranges, err := a.archive.Ranges(t.Context(), 0); !errors.Is(err, balsa.ErrBadBackup) {
			t.Errorf("ranges %+v, error %v", ranges, err)
		}
		a.bucket.denyFull.Store(true)
		time.Sleep(3 * time.Minute)
		if s := a.Leader().Node().Status().Archive; !s.Newest.IsZero() || !strings.Contains(s.Error, "is missing") {
			t.Errorf("the status is %+v", s)
		}
		a.bucket.denyFull.Store(false)
		time.Sleep(2 * time.Minute)
		a.expectHealthy(5)
	})
}

func TestArchiveWithoutManifestsIsNotEmpty(t *testing.T) {
	withArchive(t, 1, balsa.Archive{}, func(t *testing.T, a *archived) {
		a.write(5)
		a.Leader().Kill()
		for _, dir := range []string{"full/", "log/", "data/"} {
			for _, name := range a.bucket.Names(dir) {
				a.bucket.Remove(name)
			}
			expectRejected(t, a.archive, newestMoment, balsa.ErrBadBackup, "")
		}
	})
}

func TestArchiveReportsFailedPruning(t *testing.T) {
	settings := balsa.Archive{FullInterval: time.Minute, Retention: time.Minute}
	withArchive(t, 3, settings, func(t *testing.T, a *archived) {
		a.bucket.denyDeletes.Store(true)
		a.write(1)
		time.Sleep(5 * time.Minute)
		for range 2 {
			if s := a.Leader().Node().Status().Archive; !strings.Contains(s.Error, "not pruned") || s.Newest.IsZero() {
				t.Errorf("the status is %+v", s)
			}
			if err := a.Leader().Node().TransferLeadership(t.Context(), 0); err != nil {
				t.Fatal(err)
			}
			time.Sleep(3 * time.Second)
		}
		a.bucket.denyDeletes.Store(false)
		time.Sleep(15 * time.Second)
		a.expectHealthy(1)
	})
}

func TestVerifyFindsDeletedSegment(t *testing.T) {
	withArchive(t, 3, balsa.Archive{}, func(t *testing.T, a *archived) {
		a.write(100) // so that the log is compacted
		time.Sleep(2 * time.Second)
		if err := a.Follower().Node().ArchiveNow(t.Context()); !errors.Is(err, balsa.ErrNotLeader) {
			t.Errorf("on a follower: %v", err)
		}
		if err := a.Leader().Node().ArchiveNow(t.Context()); err != nil || len(a.bucket.Names("full/")) != 2 {
			t.Fatalf("%v, with %q", err, a.bucket.Names("full/"))
		}
		for _, name := range a.bucket.Names("log/") {
			intact := a.bucket.Data(name)
			a.bucket.Remove(name)
			if _, err := a.archive.Verify(t.Context(), 0); !errors.Is(err, balsa.ErrBadBackup) {
				t.Errorf("without %s: %v", name, err)
			}
			a.bucket.Set(name, intact)
		}
		a.bucket.Remove(a.bucket.Names("log/")[0])
		time.Sleep(3 * time.Minute) // the leader must not record that as a gap
		if _, err := a.archive.Verify(t.Context(), 0); err == nil {
			t.Errorf("the verification passes with %q", a.bucket.Names("log/"))
		}
	})
}

// setKey makes each payload start with the key.
func setKey(a *balsa.Archive, key string) {
	a.Encrypt = func(w io.Writer) (io.WriteCloser, error) {
		_, err := io.WriteString(w, key)
		return struct {
			io.Writer
			io.Closer
		}{w, io.NopCloser(nil)}, err
	}
	a.Decrypt = func(r io.Reader) (io.Reader, error) {
		data, _ := io.ReadAll(r)
		if rest, ok := bytes.CutPrefix(data, []byte(key)); ok {
			return bytes.NewReader(rest), nil
		}
		return nil, errors.New("wrong key")
	}
}

func TestArchiveFollowsKeyChange(t *testing.T) {
	withArchive(t, 1, balsa.Archive{}, func(t *testing.T, a *archived) {
		for i, key := range []string{"old", "new"} {
			a.Member(1).Stop()
			setKey(a.archive, key)
			a.Member(1).Start()
			a.write(10)
			time.Sleep(2 * time.Second)
			a.expectHealthy(10 * (i + 1))
			expectRejected(t, &balsa.Archive{Store: a.bucket}, newestMoment, balsa.ErrArchiveEncrypted, "")
		}
	})
}

func TestNewHistoryInheritsEncryption(t *testing.T) {
	withSite(t, func(t *testing.T, s site) {
		setKey(s.archive, "key")
		s.start(s.configAt("production"), 1).Abort()
		config, before := s.restore("production", newestMoment), s.archive.Store.(*bucket).backups()
		s.archive.Encrypt = nil
		status := s.start(config, 1).Status().Archive
		if after := s.archive.Store.(*bucket).backups(); len(after) != len(before) || status.Error == "" {
			t.Errorf("objects %q, status %+v", after, status)
		}
	})
}

// TestCleanStopArchivesAll stops all members at once, in each phase of the uploader, and with each delay between them.
func TestCleanStopArchivesAll(t *testing.T) {
	for _, age := range []time.Duration{0, time.Second, 20 * time.Second} {
		for _, delay := range []time.Duration{0, time.Microsecond, 10 * time.Millisecond} {
			withArchive(t, 3, balsa.Archive{}, func(t *testing.T, a *archived) {
				for _, step := range []func(*balsatest.Member[*hashedAdder, int, int]){
					(*balsatest.Member[*hashedAdder, int, int]).Kill, (*balsatest.Member[*hashedAdder, int, int]).Start,
				} {
					for id := range balsa.NodeID(3) {
						step(a.Member(id + 1))
					}
				}
				a.Leader()
				time.Sleep(age)
				var stops sync.WaitGroup
				for id := range balsa.NodeID(3) {
					a.Member(id + 1).Propose(1)
				}
				for id := range balsa.NodeID(3) {
					stops.Go(a.Member(id + 1).Stop)
					time.Sleep(delay)
				}
				stops.Wait()
				expectArchived(t, a.archive, newestMoment, 3)
			})
		}
	}
}

func TestRestoreOutlastsAnOutage(t *testing.T) {
	withArchive(t, 1, balsa.Archive{}, func(t *testing.T, a *archived) {
		a.write(20)
		a.Leader().Stop()
		var outage sync.Once
		start := time.Now()
		expectArchived(t, a.archive, balsa.ArchiveTarget{Progress: func(balsa.Progress) {
			outage.Do(func() {
				a.bucket.down.Store(true)
				time.AfterFunc(time.Minute, func() { a.bucket.down.Store(false) })
			})
		}}, 20)
		if took := time.Since(start); took < time.Minute {
			t.Errorf("the restore took %v, so it has missed the outage", took)
		}
	})
}

func TestCleanStopOutlastsAGlitch(t *testing.T) {
	withArchive(t, 1, balsa.Archive{}, func(t *testing.T, a *archived) {
		a.write(5)
		a.bucket.down.Store(true)
		time.AfterFunc(1500*time.Millisecond, func() { a.bucket.down.Store(false) })
		a.Leader().Propose(1)
		a.Leader().Stop()
		expectArchived(t, a.archive, newestMoment, 6)
	})
}

// TestFollowerUploadsNoPlaintext enables encryption on one member after the other.
func TestFollowerUploadsNoPlaintext(t *testing.T) {
	withArchive(t, 3, balsa.Archive{}, func(t *testing.T, a *archived) {
		a.write(20)
		a.archive = &balsa.Archive{Store: a.bucket, Encrypt: encodeBase64}
		first := a.Follower()
		first.Stop()
		first.Start()
		a.write(10)
		if err := a.Leader().Node().TransferLeadership(t.Context(), first.ID); err != nil {
			t.Fatal(err)
		}
		a.write(41)
		before := a.bucket.backups()
		a.Leader().Propose(1)
		time.Sleep(time.Millisecond)
		if a.Follower().Stop(); len(a.bucket.backups()) != len(before) {
			t.Errorf("a member without a key has uploaded one of %q", a.bucket.backups())
		}
	})
}

func TestLostEndFailsTheRestore(t *testing.T) {
	withSite(t, func(t *testing.T, s site) {
		s.start(s.configAt("production"), 1).Abort()
		m := s.start(s.restore("production", newestMoment), 1)
		s.add(m, 1)
		b, history := s.archive.Store.(*bucket), m.history().History
		s.must(m.Close())
		for _, c := range []struct {
			dir  string
			want error
		}{{"log/", balsa.ErrNotArchived}, {"full/", balsa.ErrBadBackup}, {"data/", balsa.ErrBadBackup}} {
			for _, name := range b.Names(c.dir + history) {
				b.Remove(name)
			}
			expectRejected(t, s.archive, newestMoment, c.want, history)
		}
	})
}

// TestFollowersAskTheLeader: they stay current without listings.
func TestFollowersAskTheLeader(t *testing.T) {
	withArchive(t, 3, balsa.Archive{}, func(t *testing.T, a *archived) {
		a.write(40)
		a.bucket.TakeBill()
		a.write(120)
		time.Sleep(10 * time.Second)
		s := a.Follower().Node().Status().Archive
		if n := a.bucket.TakeBill().Listings; n > 0 || s.Index != a.writes[159].Index || s.Checking {
			t.Errorf("after %d listings, a follower has %+v", n, s)
		}
	})
}
