package archive

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/archive/objstore"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/raft"
)

var objectFaults = map[string]error{
	"cold": fs.ErrPermission, "stalled": objstore.ErrStalled, "failing": objstore.ErrBusy,
}

func (c *cluster) failDownloads(err error, names ...string) {
	c.store.SetFault(func(_ int, method, name string) error {
		if method == "GET" && slices.Contains(names, name) {
			return err
		}
		return nil
	})
}

// fill makes three full backups, each followed by three segments.
func (c *cluster) fill() {
	c.start()
	for i := range 3 {
		if i > 0 {
			c.takeFull()
		}
		c.write(6)
	}
	c.wait(10 * time.Second)
}

// revert stops the cluster, and replaces its last entry.
func (c *cluster) revert() {
	c.kill()
	c.fork = c.applied
}

var events = map[string]func(*cluster){
	"running":  func(*cluster) {},
	"election": func(c *cluster) { c.term.Add(1); c.leader.Store(1) },
	"restart":  func(c *cluster) { c.kill(); c.start() },
}

func withEachFault(t *testing.T, name string, test func(*testing.T, *cluster, error, func(*cluster))) {
	for fault, err := range objectFaults {
		for during, event := range events {
			t.Run(fmt.Sprint(name, "/", fault, "/", during), func(t *testing.T) {
				withCluster(t, func(t *testing.T, c *cluster) { test(t, c, err, event) })
			})
		}
	}
}

// TestUnneededObjects fails everything that the newest point does not need at once. Nothing may even be delayed.
func TestUnneededObjects(t *testing.T) {
	withEachFault(t, "all", func(t *testing.T, c *cluster, err error, event func(*cluster)) {
		c.fill()
		c.revert()
		c.fill()
		id, claims := c.status(0).History, c.store.Names("owner/current")
		claims = slices.DeleteFunc(claims, func(name string) bool { return !strings.Contains(name, id) })
		needed := slices.Concat(c.store.Names(fullDir + id)[2:], c.store.Names(dataDir(id))[2:],
			c.store.Names(logDir(id))[6:], claims)
		isNeeded := func(name string) bool { return slices.Contains(needed, name) }
		c.failDownloads(err, slices.DeleteFunc(c.store.Names(""), isNeeded)...)
		event(c)
		for range 2 {
			c.write(1)
			c.expectHealthy()
			c.wait(3 * time.Minute)
		}
		if s := c.status(int(c.leader.Load())); s.History != id || s.Failures > 0 {
			t.Errorf("the status is %+v", s)
		}
	})
}

// TestAnyObjectFails: whichever it is, backups continue, and the newest point can be restored again within minutes.
func TestAnyObjectFails(t *testing.T) {
	long.Sweep(t)
	for prefix, count := range map[string]int{fullDir: 3, partsDir: 3, logsDir: 9, recordDir: 4} {
		for i := range count {
			withEachFault(t, fmt.Sprint(prefix, i), func(t *testing.T, c *cluster, err error, event func(*cluster)) {
				c.fill()
				names := c.store.Names(prefix)
				if len(names) != count {
					t.Fatal(names)
				}
				c.failDownloads(err, names[i])
				event(c)
				c.wait(4 * time.Minute)
				c.write(1)
				c.expectHealthy()
			})
		}
	}
}

func TestOnlyManifestFails(t *testing.T) {
	withEachFault(t, "only", func(t *testing.T, c *cluster, err error, event func(*cluster)) {
		c.start()
		c.write(6)
		c.failDownloads(err, c.store.Names(fullDir)...)
		event(c)
		c.wait(4 * time.Minute)
		c.write(1)
		c.expectHealthy()
	})
}

// TestRestoreAroundAFailingObject restores each entry without each object. It must never restore another entry, and may
// fail only if no full backup and no log after it are left.
func TestRestoreAroundAFailingObject(t *testing.T) {
	long.Sweep(t)
	withCluster(t, func(t *testing.T, c *cluster) {
		c.fill()
		c.kill()
		id := c.status(0).History
		for _, fault := range objectFaults {
			for _, name := range c.store.Names("") {
				c.failDownloads(fault, name)
				for i := raft.Index(0); i <= c.applied; i++ {
					want := map[bool]raft.Index{true: i, false: c.applied}[i > 0]
					base := min(want-(want-1)%6, 13)
					isNeeded := base == 1 && (name == c.store.Names(fullDir)[0] || name == c.store.Names(partsDir)[0])
					for _, s := range parseSegments(id, []string{name}) {
						isNeeded = s.last > base && s.first <= want
					}
					got, err := c.restore(Target{Index: i})
					if isNeeded && !errors.Is(err, fault) || !isNeeded && got != want {
						t.Fatalf("with %s (%v), a restore to %d reaches %d: %v", name, fault, i, got, err)
					}
				}
			}
		}
	})
}

// TestRevertBehindUnreadableEnd: the history must not get other entries at the indexes that the leader cannot read.
func TestRevertBehindUnreadableEnd(t *testing.T) {
	forAll(func(choice *choices) {
		isEndRecorded, isShorter := choice.flag(), choice.flag()
		withCluster(t, func(t *testing.T, c *cluster) {
			if c.fill(); isEndRecorded {
				c.members[0].Load().Flush()
			}
			if c.revert(); isShorter {
				c.applied--
			}
			id, log := c.status(0).History, c.store.Names(logsDir)
			c.failDownloads(fs.ErrPermission, log[len(log)-1])
			c.start()
			c.wait(time.Minute)
			c.write(2)
			if c.expectHealthy(); !slices.Equal(c.store.Names(logDir(id)), log) {
				t.Errorf("the old history has changed to %q", c.store.Names(logDir(id)))
			}
			if s := c.status(0); (isEndRecorded || isShorter) && s.Reverts != 1 {
				t.Errorf("%v: the revert is not reported in %+v", choice.taken, s)
			}
		})
	})
}

func (c *cluster) failRequests(err error, failing, prefix string) {
	c.store.SetFault(func(user int, method, name string) error {
		return map[bool]error{true: err}[user != operator && method == failing && strings.HasPrefix(name, prefix)]
	})
}

func TestBriefDenialKeepsTheHistory(t *testing.T) {
	for _, dir := range []string{logsDir, fullDir} {
		withCluster(t, func(t *testing.T, c *cluster) {
			c.fill()
			c.kill()
			id := c.status(0).History
			c.failRequests(fs.ErrPermission, "GET", dir)
			c.start()
			c.store.SetFault(nil)
			c.wait(10 * time.Second)
			if c.expectHealthy(); c.status(0).History != id {
				t.Errorf("a denial of %s has started a new history", dir)
			}
		})
	}
}

// TestSideRequestFails: the log is archived in spite of a request that always fails, if it does not need its result.
func TestSideRequestFails(t *testing.T) {
	long.Sweep(t)
	for _, method := range []string{"PUT", "GET", "LIST", "DELETE"} {
		withEachFault(t, method, func(t *testing.T, c *cluster, err error, event func(*cluster)) {
			c.fill()
			old := c.status(0).History
			c.revert()
			c.fill()
			c.failRequests(err, method, map[string]string{
				"PUT": "owner/signal", "GET": "owner/current", "LIST": logDir(old), "DELETE": recordDir,
			}[method])
			event(c)
			c.wait(4 * time.Minute)
			for range 10 {
				c.write(1)
				c.wait(30 * time.Second)
				if last, err := c.restore(Target{}); last != c.applied {
					t.Fatalf("a restore reaches entry %d of %d: %v", last, c.applied, err)
				}
			}
			if questions := c.store.Names("owner/asking"); len(questions) > 2 {
				t.Error(questions)
			}
		})
	}
}

// TestEmptiedBucket: the next upload must not count as a backup without a full one before it.
func TestEmptiedBucket(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.fill()
		c.store.Remove(c.store.Names("")...)
		c.write(1)
		c.expectHealthy()
	})
}

func TestListingOfACloneFails(t *testing.T) {
	withEachFault(t, "clone", func(t *testing.T, c *cluster, err error, event func(*cluster)) {
		c.fill()
		clone := &cluster{t: t, store: c.store, applied: c.applied, address: "b:1"}
		clone.start()
		clone.kill()
		c.wait(3 * time.Minute)
		c.failRequests(err, "LIST", logDir(clone.status(0).History))
		event(c)
		c.write(1)
		c.wait(10 * time.Second)
		if last, err := c.restore(Target{}); last != c.applied {
			t.Errorf("a restore reaches entry %d of %d: %v", last, c.applied, err)
		}
	})
}

// TestMissedQuestion is what happens beside a copy that runs 0.5.0, which does not signal.
func TestMissedQuestion(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.fill()
		c.failRequests(fs.ErrNotExist, "HEAD", "owner/signal")
		other := &cluster{t: t, store: c.store, applied: c.applied, fork: c.applied}
		defer other.kill()
		other.start()
		c.wait(2 * time.Minute)
		if _, err := c.restore(Target{}); !errors.Is(err, ErrAmbiguous) || !c.status(0).Conflict {
			t.Errorf("a restore returns %v, and the original has %+v", err, c.status(0))
		}
	})
}

func TestTrialInEachDirectory(t *testing.T) {
	for _, dir := range []string{recordDir, partsDir, fullDir} {
		withCluster(t, func(t *testing.T, c *cluster) {
			c.store.SetFault(func(user int, method, name string) error {
				isDenied := user == 2 && method == "PUT" && strings.HasPrefix(name, dir)
				return map[bool]error{true: fs.ErrPermission}[isDenied]
			})
			if c.start(); !strings.Contains(c.status(2).Error, dir) {
				t.Errorf("without access to %s, the status is %+v", dir, c.status(2))
			}
		})
	}
}

// TestOutageIsolatesNothing: the history continues after an outage of any length, even if only downloads fail.
func TestOutageIsolatesNothing(t *testing.T) {
	long.Sweep(t)
	for _, length := range []time.Duration{5, 30, 65, 200} {
		withEachFault(t, fmt.Sprint(int(length)), func(t *testing.T, c *cluster, err error, event func(*cluster)) {
			c.fill()
			c.store.SetFault(func(_ int, method, _ string) error { return map[string]error{"GET": err}[method] })
			event(c)
			c.write(int(length))
			c.store.SetFault(nil)
			c.wait(2 * time.Minute)
			c.expectHealthy()
			if ranges, err := c.open(operator).Ranges(t.Context()); len(ranges) != 1 {
				t.Errorf("the ranges are %+v: %v", ranges, err)
			}
		})
	}
}

// TestDamageIsFound has the times of docs/guarantees.md.
func TestDamageIsFound(t *testing.T) {
	long.Sweep(t)
	for _, test := range []struct {
		seconds, position int
		dir               string
		within            time.Duration
	}{
		{190, 50, logsDir, 2 * time.Minute}, {1990, 0, logsDir, 2 * time.Minute}, {1990, 0, partsDir, 2 * time.Minute},
		{1990, 0, fullDir, 2 * time.Minute}, {1990, 900, logsDir, 20 * time.Minute}, {7000, 3400, logsDir, time.Hour},
	} {
		for _, isDeleted := range []bool{false, true} {
			withCluster(t, func(t *testing.T, c *cluster) {
				c.start()
				c.write(test.seconds)
				name := c.store.Names(test.dir)[test.position]
				c.store.Set(name, []byte("garbage"))
				if isDeleted {
					c.store.Remove(name)
				}
				if _, err := c.restore(Target{}); err == nil {
					t.Fatalf("%s is not needed", name)
				}
				c.wait(test.within + 10*time.Second)
				c.expectHealthy()
			})
		}
	}
}

// TestCloneOfIdleCluster starts when the original no longer lists the records at each poll.
func TestCloneOfIdleCluster(t *testing.T) {
	for _, deniesMissing := range []bool{false, true} {
		withCluster(t, func(t *testing.T, c *cluster) {
			c.store.SetFault(func(_ int, method, name string) error {
				if deniesMissing && method == "HEAD" && !c.store.Has(name) {
					return fs.ErrPermission
				}
				return nil
			})
			c.fill()
			clone := &cluster{t: t, store: c.store, applied: c.applied, fork: c.applied + 1}
			clone.term.Store(1)
			defer clone.kill()
			clone.start()
			own, other := c.status(0), clone.status(0)
			if own.History == other.History || !own.Conflict || own.Newest.IsZero() || !other.Newest.IsZero() {
				t.Errorf("the original has %+v, and its clone %+v", own, other)
			}
		})
	}
}

// TestTrial takes one permission from one member of an idle cluster.
func TestTrial(t *testing.T) {
	forAll(func(choice *choices) {
		member, denied, atStart := oneOf(choice, 0, 2), oneOf(choice, "PUT", "GET", "LIST", "DELETE"), choice.flag()
		if member == 0 && (atStart || denied == "DELETE") { // its first upload and its pruning report those
			return
		}
		withCluster(t, func(t *testing.T, c *cluster) {
			if !atStart {
				c.start()
			}
			c.store.SetFault(func(user int, method, _ string) error {
				return map[bool]error{true: fs.ErrPermission}[user == member && method == denied]
			})
			if atStart {
				c.start()
			} else {
				c.wait(16 * time.Minute)
			}
			if c.status(member).Error == "" || c.status(1).Error != "" {
				t.Errorf("without %s, member %d has %+v; 1 has %+v", denied, member, c.status(member), c.status(1))
			}
			c.store.SetFault(nil)
			c.wait(2 * time.Minute)
			c.expectHealthy()
		})
	})
}

func TestTrialBeforeTheLeaders(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.store.SetFault(func(user int, method, name string) error {
			isLeadersTrial := user == 0 && strings.HasSuffix(name, "-trial")
			return map[bool]error{true: fs.ErrPermission}[isLeadersTrial || user == 2 && method == "DELETE"]
		})
		c.start()
		c.store.SetFault(func(user int, method, _ string) error {
			return map[bool]error{true: fs.ErrPermission}[user == 2 && method == "DELETE"]
		})
		c.wait(30 * time.Second)
		if s := c.status(2); !strings.Contains(s.Error, "trial write failed") {
			t.Errorf("the follower that cannot delete has %+v", s)
		}
	})
}

func TestWriteOnceBucket(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.store.SetFault(func(_ int, method, name string) error {
			isOverwrite := method == "PUT" && c.store.Has(name)
			return map[bool]error{true: fs.ErrPermission}[isOverwrite || method == "DELETE"]
		})
		c.fill()
		c.kill()
		c.fill()
		c.wait(20 * time.Minute)
		c.expectHealthy()
	})
}

func TestUnverifiedUploadsLeaveNoRecords(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.failRequests(fs.ErrPermission, "GET", "")
		c.start()
		if names := c.store.Names(""); len(names) > 1 {
			t.Error(names)
		}
	})
}

func TestColdBackupsArePruned(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.age(false)
		fulls := c.store.Names(fullDir)
		c.failDownloads(fs.ErrPermission, slices.Concat(fulls[:10], c.store.Names(partsDir)[:20])...)
		c.start()
		c.expectHealthy()
		s := c.status(0)
		start, err := c.open(operator).StartOf(t.Context(), s.History, s.LastFull)
		if left := c.store.Names(fullDir); left[0] != fulls[1] || start.manifest != fulls[20] {
			t.Errorf("the manifests start with %s, and the range with %v: %v", left[0], start, err)
		}
	})
}
