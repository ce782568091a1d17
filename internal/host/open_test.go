package host

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// flipBoth corrupts a metadata file and its copy.
func flipBoth(fs *memfs.FS, name string, at int64) {
	fs.Flip("data/"+name, at, 1)
	fs.Flip("data/mirror/"+name, at, 1)
}

func TestOpenSaysWhatIsWrong(t *testing.T) {
	for _, test := range []struct {
		want   string
		change func(fs *memfs.FS, c *Config)
	}{
		{"balsa: the data directory data is in use: locked by another process", func(fs *memfs.FS, _ *Config) {
			fs.Lock("data/lock")
		}},
		{"balsa: data belongs to cluster 7, not to 8: ", func(_ *memfs.FS, c *Config) { c.ClusterID = 8 }},
		{"balsa: data belongs to member 1, not to 2: ", func(_ *memfs.FS, c *Config) { c.ID = 2 }},
		{"balsa: data/identity: checksum mismatch", func(fs *memfs.FS, _ *Config) {
			flipBoth(fs, "identity", 20)
		}},
		{"balsa: data/identity: it is not an identity file", func(fs *memfs.FS, _ *Config) {
			flipBoth(fs, "identity", 0)
		}},
		{"balsa: data/identity: it is not an identity file", func(fs *memfs.FS, _ *Config) {
			f, _ := fs.Open("data/identity")
			f.Truncate(0)
			fs.Remove("data/mirror/identity")
		}},
		{"data has a WAL or snapshots, but no identity file", func(fs *memfs.FS, _ *Config) {
			fs.Remove("data/mirror/identity")
			fs.Remove("data/identity") // a log without its identity file is not mistaken for an empty one
		}},
		{"balsa: data/epoch: checksum mismatch", func(fs *memfs.FS, _ *Config) { flipBoth(fs, "epoch", 10) }},
		{"balsa: data/epoch: it is not an epoch file", func(fs *memfs.FS, _ *Config) { flipBoth(fs, "epoch", 0) }},
		{"balsa: lock the data directory data: ", func(fs *memfs.FS, _ *Config) { fs.SetHook(failing(memfs.OpLock)) }},
		{"balsa: create the data directory: ", func(fs *memfs.FS, _ *Config) { fs.SetHook(failing(memfs.OpMkdirAll)) }},
	} {
		c := newCluster(t, 1).startAll()
		m := c.elect(1)
		m.propose("a")
		c.settle()
		m.close()
		m.starts++ // for different random numbers
		config := m.config()
		test.change(m.fs, &config)
		h, err := Open(config)
		if err == nil {
			h.Close()
		}
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("Open returns %v, want %q", err, test.want)
		}
		if err != nil && strings.Count(err.Error(), "data/lock")+strings.Count(err.Error(), "data/identity") > 1 {
			t.Errorf("Open repeats itself: %v", err)
		}
	}
}

// TestOpenWithEveryOperationFailing: whichever operation of Open fails, the directory is not left locked, and opens
// once the disk works.
func TestOpenWithEveryOperationFailing(t *testing.T) {
	for _, made := range []bool{false, true} { // the directory is new, or has a log
		for n, fired := 1, true; fired; n++ {
			c := newCluster(t, 1)
			c.raft.Configuration = raft.NewConfiguration(1) // a later start may create its directory
			m := c.member(1)
			if made {
				m.start()
				c.elect(1).propose("a")
				c.settle()
				m.close()
			}
			fault := &memfs.Fault{N: n, Err: syscall.EIO}
			m.fs.SetHook(fault.Hook)
			h, err := Open(m.config())
			if fired = fault.Fired(); fired == (err == nil) {
				t.Fatalf("operation %d of the start fails, and Open returns %v", n, err)
			}
			m.fs.SetHook(nil)
			if h != nil {
				h.Close()
			}
			m.start()
			c.elect(1)
			p := m.propose("b")
			c.settle()
			if got := m.outcome(p); !strings.HasPrefix(got, "applied") {
				t.Fatalf("after operation %d of a start has failed, a proposal is %s", n, got)
			}
			m.close()
			if made {
				expect(t, "applied", fmt.Sprint(m.machine.commands), "[a b]")
			}
		}
	}
}

// TestOpenAfterEveryCrash: the process may die at any point while it creates its directory, and a later power failure
// may lose unsynced writes. The directory still belongs to the same member, with everything that was durable.
func TestOpenAfterEveryCrash(t *testing.T) {
	for seed := range uint64(3) {
		for n := 1; ; n++ {
			c := newCluster(t, 1)
			c.raft.Configuration = raft.NewConfiguration(1) // a later start may create its directory
			m := c.member(1)
			fault := &memfs.Fault{N: n, Err: memfs.ErrCrashed, Final: true}
			m.fs.SetHook(fault.Hook)
			h, _ := Open(m.config())
			if h != nil {
				h.Close()
			}
			if !fault.Fired() {
				break
			}
			m.kill() // only the process: nothing becomes durable
			m.start()
			c.elect(1).propose("a")
			c.settle()
			m.fs = m.fs.CrashClone(memfs.CrashConfig{
				Probability: float64(seed) / 2, Rand: rand.New(rand.NewPCG(seed, 0)),
			})
			m.host, m.group = nil, nil
			m.start() // fails the test if the directory cannot be opened
			c.elect(1)
			expect(t, fmt.Sprintf("applied after a crash at operation %d", n), fmt.Sprint(m.machine.commands), "[a]")
		}
	}
}

func TestJoinRejects(t *testing.T) {
	c := newCluster(t, 1)
	h, err := Open(c.member(1).config())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := h.Join(testGroup, raft.Config{Configuration: raft.NewConfiguration(1, 1)}, &recorder{}); err == nil {
		t.Error("a group with a member that is named twice was joined")
	}
	if err := h.Close(); err != nil {
		t.Error(err)
	}
}

// TestCloseTwice: the second Close does nothing, and returns the same error.
func TestCloseTwice(t *testing.T) {
	for _, started := range []bool{false, true} {
		c := newCluster(t, 1)
		m := c.member(1)
		m.start()
		if started {
			m.host.Start()
		}
		for range 2 {
			if err := m.host.Close(); err != nil {
				t.Error(err)
			}
		}
		if lock, err := m.fs.Lock("data/lock"); err != nil {
			t.Errorf("the directory is still locked: %v", err)
		} else {
			lock.Close()
		}
	}
}
