package starter

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// onEmptyTestbed is onTestbed before any member has started.
func onEmptyTestbed(t *testing.T, test func(*testbed)) {
	synctest.Test(t, func(t *testing.T) {
		test(&testbed{T: t, network: memnet.New(), root: t.TempDir(), members: map[string]*Member{}})
	})
}

func (p *testbed) wipe(names ...string) {
	for _, name := range names {
		p.members[name].Close()
		p.must(os.RemoveAll(filepath.Join(p.root, name)))
	}
}

// unsafely returns the configuration of a member with --unsafe-bootstrap.
func (p *testbed) unsafely(name string) Config {
	c := p.config(name, name)
	c.UnsafeBootstrap = true
	return c
}

func withArchive(c Config, hasData *atomic.Bool) Config {
	c.checkArchive = func(context.Context) error {
		if hasData.Load() {
			return errors.New("the archive has data")
		}
		return nil
	}
	return c
}

// expectBootstrapping fails unless the server still waits for this reason after a while, and has created no member.
func (o *opening) expectBootstrapping(reason string) {
	o.Helper()
	o.expectWaitingAs(15*time.Second, reason, condition.Bootstrapping)
	if names, _ := filepath.Glob(filepath.Join(o.root, o.host, "*", "*")); len(names) > 0 {
		o.Fatalf("%s waits, but has created %s", o.host, names)
	}
}

func TestBootstrapNeedsEveryMember(t *testing.T) {
	onEmptyTestbed(t, func(p *testbed) {
		a := p.startOpening(p.config("a", "a"))
		a.expectBootstrapping("waiting for b (http://b:2380), c (http://c:2380). ")
		b := p.startOpening(p.config("b", "b"))
		b.expectBootstrapping("--unsafe-bootstrap")
		a.expectBootstrapping("waiting for c (http://c:2380). ")
		p.start("c")
		a.expectReady().Close()
		b.expectReady().Close()
		p.members["c"].Close()
		p.start("a", "c") // a restart needs only a majority
	})
}

func TestWipedMajorityDoesNotBootstrap(t *testing.T) {
	onTestbed(t, func(p *testbed) {
		p.members["c"].Close()
		p.wipe("a", "b")
		a, b := p.startOpening(p.config("a", "a")), p.startOpening(p.config("b", "b"))
		a.expectBootstrapping("waiting for c")
		p.startOpening(p.config("c", "c"))
		for _, o := range []*opening{a, b} {
			<-o.done
			if condition.Of(o.err) != condition.Lost {
				t.Errorf("%s: got %v", o.host, o.err)
			}
		}
	})
}

// TestBootstrapSurvivesRestarts: c has passed the check, and then all stop before there is a leader.
func TestBootstrapSurvivesRestarts(t *testing.T) {
	onEmptyTestbed(t, func(p *testbed) {
		for _, c := range []Config{p.unsafely("c"), p.config("a", "a")} {
			if _, err := p.openWithin(5*time.Second, c); !errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("%s: got %v", c.Name, err)
			}
		}
		a, c := p.startOpening(p.config("a", "a")), p.startOpening(p.config("c", "c"))
		a.expectBootstrapping("waiting for b (http://b:2380). ")
		p.start("b")
		a.expectReady()
		c.expectReady()
	})
}

// TestLateMemberNeedsAMajorityOfLogs: to c, this is no different from a lost disk whose record only b has.
func TestLateMemberNeedsAMajorityOfLogs(t *testing.T) {
	onEmptyTestbed(t, func(p *testbed) {
		_, err := p.openAll(p.unsafely("a"), p.unsafely("b"))
		p.must(err)
		p.members["b"].Close()
		c := p.startOpening(p.config("c", "c"))
		c.expectBootstrapping("waiting for b")
		p.start("b")
		c.expectReady()
	})
}

// TestArchivePreventsBootstrap: the others wait too, although only a sees the archive.
func TestArchivePreventsBootstrap(t *testing.T) {
	onEmptyTestbed(t, func(p *testbed) {
		var hasData atomic.Bool
		hasData.Store(true)
		a := p.startOpening(withArchive(p.config("a", "a"), &hasData))
		b, c := p.startOpening(p.config("b", "b")), p.startOpening(p.config("c", "c"))
		a.expectBootstrapping("the archive has data")
		b.expectBootstrapping("waiting for a")
		hasData.Store(false)
		for _, o := range []*opening{a, b, c} {
			o.expectReady()
		}
	})
}

func TestLateMemberIgnoresTheArchive(t *testing.T) {
	onEmptyTestbed(t, func(p *testbed) {
		var hasData atomic.Bool
		hasData.Store(true)
		c := p.startOpening(withArchive(p.config("c", "c"), &hasData))
		c.expectBootstrapping("the archive has data")
		_, err := p.openAll(withArchive(p.unsafely("a"), &hasData), withArchive(p.unsafely("b"), &hasData))
		p.must(err)
		c.expectReady()
	})
}

// TestUnsafeBootstrapYieldsToData: the setting may have been left in place.
func TestUnsafeBootstrapYieldsToData(t *testing.T) {
	onTestbed(t, func(p *testbed) {
		p.wipe("a")
		if _, err := p.open(p.unsafely("a")); condition.Of(err) != condition.Lost {
			t.Errorf("got %v", err)
		}
	})
}

// TestBootstrapWithAnExistingMember: a member that waits to join confirms that it is empty.
func TestBootstrapWithAnExistingMember(t *testing.T) {
	onEmptyTestbed(t, func(p *testbed) {
		c := p.config("c", "c")
		c.Existing = true
		_, err := p.openAll(p.config("a", "a"), p.config("b", "b"), c)
		p.must(err)
	})
}

// TestBootstrapWithAnotherToken: the server that starts later exits, and the other one keeps waiting.
func TestBootstrapWithAnotherToken(t *testing.T) {
	onEmptyTestbed(t, func(p *testbed) {
		a := p.startOpening(p.config("a", "a"))
		a.expectBootstrapping("waiting for b")
		b := p.config("b", "b")
		b.Token = "another"
		if _, err := p.open(b); err == nil || !strings.Contains(err.Error(), "different member list or token") {
			t.Errorf("got %v", err)
		}
		p.start("b", "c")
		a.expectReady()
	})
}
