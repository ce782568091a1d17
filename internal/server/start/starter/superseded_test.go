package starter

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
)

func (p *testbed) deleteKey(host string) {
	dir := datadir.Nested(filepath.Join(p.root, host))
	p.must(errors.Join(os.Remove(filepath.Join(dir, "peer-key")), os.Remove(filepath.Join(dir, "mirror", "peer-key"))))
}

func (p *testbed) expectStop(c Config, want condition.Kind) {
	p.Helper()
	if _, err := p.open(c); condition.Of(err) != want {
		p.Fatalf("got %v; want the condition %s", err, want)
	}
}

// TestDirectoryWithAnotherKeyIsReplaced: it stops whether it is current or reverted, and then rejoins with a login.
func TestDirectoryWithAnotherKeyIsReplaced(t *testing.T) {
	for name, isReverted := range map[string]bool{"current": false, "reverted": true} {
		t.Run(name, func(t *testing.T) {
			onSecured(t, func(s *secured) {
				s.members["c"].Close()
				if s.copy("c", "copy"); isReverted {
					s.start("c")
					s.expectServing("c")
					s.members["c"].Close()
					s.copy("copy", "c")
				}
				s.deleteKey("c")
				c := withLogin(s.config("c", "c"))
				s.expectStop(c, condition.Superseded)
				s.expectStop(c, condition.Superseded)
				c.AutoReplace = true
				_, err := s.openAll(c)
				s.must(err)
				s.expectVoters(s.members["c"], 3)
				s.expectServing("c")
			})
		})
	}
}

// TestCopyWithAnotherKey: it does not replace its running original.
func TestCopyWithAnotherKey(t *testing.T) {
	onSecured(t, func(s *secured) {
		s.members["c"].Close()
		s.copy("c", "x")
		s.start("c")
		s.deleteKey("x")
		x := withLogin(s.config("c", "x"))
		x.AutoReplace = true
		s.expectStop(x, condition.Superseded)
		s.expectStop(x, condition.Clone)
		s.expectServing("c")
	})
}

// TestAnotherKeyWithoutALeader: a peer without a leader may have an outdated pin.
func TestAnotherKeyWithoutALeader(t *testing.T) {
	onSecured(t, func(s *secured) {
		s.members["b"].Close()
		s.members["c"].Close()
		s.deleteKey("c")
		time.Sleep(10 * time.Second)
		s.expectStop(s.config("c", "c"), "")
	})
}

// TestSupersededDirectoryWithLostWrites: its peers have continued from older copies.
func TestSupersededDirectoryWithLostWrites(t *testing.T) {
	onSecured(t, func(s *secured) {
		stop := func() {
			for _, m := range s.members {
				m.Close()
			}
		}
		stop()
		s.copy("a", "copy-a")
		s.copy("b", "copy-b")
		s.start("a", "b", "c")
		s.expectServing("c")
		time.Sleep(5 * time.Second)
		stop()
		s.copy("copy-a", "a")
		s.copy("copy-b", "b")
		s.start("a", "b")
		s.expectServing("a", "b")
		s.deleteKey("c")
		c := withLogin(s.config("c", "c"))
		c.AutoReplace = true
		s.expectStop(c, condition.Superseded)
		s.expectStop(c, condition.LostWrite)
	})
}
