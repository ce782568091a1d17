package bootstrap

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/lifecycle/condition"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// joining returns the configuration of a server named a, with --join and --auto-replace.
func (p *platform) joining(host string) Config {
	c := p.config("a", host)
	c.InitialCluster, c.Join, c.Server.AutoReplace = nil, []string{"b:2379", "c:2379"}, true
	return c
}

// expectVoters fails unless m is one of three voters, and has all that the cluster has committed.
func (p *platform) expectVoters(m *Member) {
	p.Helper()
	committed := p.members["b"].Status().CommitIndex
	time.Sleep(5 * time.Second)
	s := m.Status()
	hasLearner := slices.ContainsFunc(s.Members, func(o balsa.Member) bool { return o.Learner })
	if m.Err() != nil || s.Leader == 0 || s.CommitIndex < committed || len(s.Members) != 3 || hasLearner {
		p.Fatalf("error %v, status %+v", m.Err(), s)
	}
}

// TestOriginalReturnsAfterNamesake: the original exits. If it waited, it would evict the namesake at its next reboot.
func TestOriginalReturnsAfterNamesake(t *testing.T) {
	// An IP address never replaces a host name, so with that one the cluster still lists the original's peer URL.
	for _, host := range []string{"new", "192.0.2.9"} {
		t.Run(host, func(t *testing.T) {
			onPlatform(t, func(p *platform) {
				p.members["a"].Close()
				namesake, err := p.open(p.joining(host))
				p.must(err)
				if _, err := p.open(p.config("a", "a")); condition.Of(err) != condition.Superseded {
					p.Fatalf("the original's first start: %v", err)
				}
				_, err = p.open(p.joining("a"))
				if condition.Of(err) != condition.Clone || !strings.Contains(fmt.Sprint(err), "same --name") {
					p.Fatalf("the original, with AutoReplace: %v", err)
				}
				p.expectVoters(namesake)
				if host != "new" {
					return
				}
				namesake.Close()
				if _, err := p.open(p.joining("a")); condition.Of(err) != condition.Clone {
					p.Fatalf("the original, while the namesake reboots: %v", err)
				}
				namesake, err = p.open(p.joining(host))
				p.must(err)
				p.expectVoters(namesake)
			})
		})
	}
}

// TestNamesakeNeedsAQuorum: a and c may have the only copies of a write, so b alone must not replace a.
func TestNamesakeNeedsAQuorum(t *testing.T) {
	onPlatform(t, func(p *platform) {
		p.members["a"].Close()
		p.members["c"].Close()
		if _, err := p.open(p.joining("new")); err == nil {
			p.Fatal("the namesake serves")
		}
		p.start("a")
		p.expectVoters(p.members["a"])
	})
}

// TestNamesakeOfAServingMember: only the namesake cannot reach the original.
func TestNamesakeOfAServingMember(t *testing.T) {
	onPlatform(t, func(p *platform) {
		p.network.Host("new")
		p.network.OneWay("new", "a", memnet.Link{Down: true})
		if _, err := p.open(p.joining("new")); err == nil {
			p.Fatal("the namesake serves")
		}
		p.expectVoters(p.members["a"])
	})
}

// TestOriginalRacesNamesake: whenever the original returns, exactly one of the two ends up as the member.
func TestOriginalRacesNamesake(t *testing.T) {
	for _, reboot := range []time.Duration{time.Second, 3 * time.Second, 3500 * time.Millisecond, 5 * time.Second} {
		onPlatform(t, func(p *platform) {
			p.members["a"].Close()
			var namesake *Member
			var opening sync.WaitGroup
			opening.Go(func() { namesake, _ = p.open(p.joining("new")) }) // the loser fails
			time.Sleep(reboot)
			original, err := p.open(p.joining("a"))
			if condition.Of(err) == condition.Superseded { // as a supervisor does
				original, err = p.open(p.joining("a"))
			}
			opening.Wait()
			if (original == nil) == (namesake == nil) {
				p.Fatalf("after a reboot of %v, both or neither serve; the original: %v", reboot, err)
			}
			p.expectVoters(cmp.Or(original, namesake))
		})
	}
}
