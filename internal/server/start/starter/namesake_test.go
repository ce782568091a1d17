package starter

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// joining returns the configuration of a server named a, with --join and --auto-replace.
func (p *testbed) joining(host string) Config {
	c := p.config("a", host)
	c.InitialCluster, c.JoinEndpoints, c.AutoReplace = nil, []string{"b:2379", "c:2379"}, true
	return c
}

// impatient is joining, for a server that takes three seconds of silence for the loss of a host.
func (p *testbed) impatient(host string) Config {
	c := p.joining(host)
	c.lostAfter = 3 * time.Second
	return c
}

// opening is a server that starts in the background.
type opening struct {
	*testbed
	host   string
	done   chan struct{}
	member *Member
	err    error
}

func (p *testbed) startOpening(c Config) *opening {
	host, _, _ := strings.Cut(c.ListenPeer, ":")
	o := &opening{testbed: p, host: host, done: make(chan struct{})}
	go func() {
		defer close(o.done)
		o.member, o.err = p.openWithin(24*time.Hour, c)
	}()
	p.Cleanup(func() { <-o.done })
	return o
}

// expectWaiting lets time pass, and fails unless /readyz then gives this reason.
func (o *opening) expectWaiting(d time.Duration, reason string) {
	o.Helper()
	o.expectWaitingAs(d, reason, condition.Joining, condition.Replacing)
}

func (o *opening) expectWaitingAs(d time.Duration, reason string, kinds ...condition.Kind) {
	o.Helper()
	select {
	case <-o.done:
		o.Fatalf("%s does not wait: %v", o.host, o.err)
	case <-time.After(d):
	}
	dial := o.network.Host("probe").DialContext
	client := http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	r, err := client.Get("http://" + o.host + ":2379/readyz")
	o.must(err)
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	o.must(err)
	kind := condition.Kind(r.Header.Get(condition.Header))
	if r.StatusCode == http.StatusOK || !slices.Contains(kinds, kind) || !strings.Contains(string(body), reason) {
		o.Fatalf("/readyz has the status %s, the condition %q, and not %q in: %s", r.Status, kind, reason, body)
	}
}

// expectReady fails unless the server is ready within 20 seconds.
func (o *opening) expectReady() *Member {
	o.Helper()
	select {
	case <-o.done:
	case <-time.After(20 * time.Second):
		o.Fatalf("%s is not ready", o.host)
	}
	o.must(o.err)
	return o.member
}

// listenSilently accepts connections at a host's peer port, and sends no response.
func (p *testbed) listenSilently(host string) io.Closer {
	l, err := p.network.Host(host).Listen(p.Context(), "tcp", host+":2380")
	p.must(err)
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go func() {
				defer conn.Close()
				io.Copy(io.Discard, conn)
			}()
		}
	}()
	return l
}

// remove removes a member, as an operator does.
func (p *testbed) remove(id balsa.NodeID) {
	r, body := httptest.NewRecorder(), strings.NewReader(fmt.Sprintf(`{"ID":"%d"}`, uint64(id)))
	p.members["b"].Calls().ServeHTTP(r, httptest.NewRequest("POST", "/v3/cluster/member/remove", body))
	if r.Code != http.StatusOK {
		p.Fatal(r.Body)
	}
}

// expectVoters fails unless m is one of n voters, and has all that the cluster has committed.
func (p *testbed) expectVoters(m *Member, n int) {
	p.Helper()
	committed := p.members["b"].Status().CommitIndex
	time.Sleep(5 * time.Second)
	s := m.Status()
	hasLearner := slices.ContainsFunc(s.Members, func(o node.Member) bool { return o.Learner })
	if m.Err() != nil || s.Leader == 0 || s.CommitIndex < committed || len(s.Members) != n || hasLearner {
		p.Fatalf("error %v, status %+v", m.Err(), s)
	}
}

// TestSuccessorOfALiveMember: a host moves by adding its successor, and both stay members of their own.
func TestSuccessorOfALiveMember(t *testing.T) {
	for _, autoReplace := range []bool{false, true} {
		onTestbed(t, func(p *testbed) {
			c := p.impatient("new")
			c.AutoReplace = autoReplace
			successor, err := p.open(c)
			p.must(err)
			p.expectVoters(successor, 4)
			configs := map[*Member]Config{p.members["a"]: p.joining("a"), successor: p.joining("new")}
			for m, c := range configs {
				id := m.Status().ID
				for _, losesDisk := range []bool{false, true} {
					if m.Close(); losesDisk {
						p.must(os.RemoveAll(c.Dir))
					}
					m, err = p.open(c)
					p.must(err)
					if p.expectVoters(m, 4); m.Status().ID != id {
						p.Fatalf("member %x has returned as %x", id, m.Status().ID)
					}
				}
			}
		})
	}
}

// TestNamesakeOfARebootingMember: the original returns with its data, and only then does the other server join.
func TestNamesakeOfARebootingMember(t *testing.T) {
	for _, autoReplace := range []bool{false, true} {
		for _, reboot := range []time.Duration{5 * time.Second, 3 * time.Minute} {
			onTestbed(t, func(p *testbed) {
				p.members["a"].Close()
				c := p.joining("new")
				c.AutoReplace = autoReplace
				successor := p.startOpening(c)
				successor.expectWaiting(reboot, `"a"`)
				p.start("a")
				p.expectVoters(successor.expectReady(), 4)
				p.expectVoters(p.members["a"], 4)
			})
		}
	}
}

func TestNamesakeOfALostMember(t *testing.T) {
	t.Run("one minute", func(t *testing.T) { testLostMember(t, time.Minute, time.Minute) })
	t.Run("default", func(t *testing.T) {
		long.Test(t)
		testLostMember(t, 0, 30*time.Minute)
	})
}

func testLostMember(t *testing.T, lostAfter, want time.Duration) {
	onTestbed(t, func(p *testbed) {
		id := p.members["a"].Status().ID
		p.members["a"].Close()
		c := p.joining("new")
		c.lostAfter = lostAfter
		successor := p.startOpening(c)
		successor.expectWaiting(want-time.Second, "replaces it")
		m := successor.expectReady()
		p.expectVoters(m, 3)
		for _, o := range m.Status().Members {
			if (o.ID == id) != (o.Address == "new:2380") {
				p.Fatalf("members: %+v", m.Status().Members)
			}
		}
	})
}

// TestNamesakeOfARemovedMember: an operator ends the wait, which must survive an election too.
func TestNamesakeOfARemovedMember(t *testing.T) {
	onTestbed(t, func(p *testbed) {
		id := p.members["a"].Status().ID
		p.members["a"].Close()
		c := p.impatient("new")
		c.AutoReplace = false
		successor := p.startOpening(c)
		successor.expectWaiting(time.Minute, id.Hex())
		p.members["c"].Close()
		time.Sleep(15 * time.Second)
		p.start("c")
		p.remove(id)
		p.expectVoters(successor.expectReady(), 3)
	})
}

// TestSilenceIsNotEnough: in each case the original is away for longer than the limit, and must stay a member.
func TestSilenceIsNotEnough(t *testing.T) {
	long.Sweep(t)
	const limit = 2 * time.Minute
	cutOff := func(p *testbed, down bool, hosts ...string) {
		for _, host := range hosts {
			p.network.BothWays("a", host, memnet.Link{Down: down})
		}
	}
	for name, test := range map[string]func(p *testbed, wait func(time.Duration)){
		"only the successor reaches it": func(p *testbed, wait func(time.Duration)) {
			cutOff(p, true, "b", "c")
			go p.openWithin(2*limit, p.config("a", "a")) // it gets no leader
			wait(2*limit + time.Second)
			cutOff(p, false, "b", "c")
		},
		"its port is open": func(p *testbed, wait func(time.Duration)) {
			defer p.listenSilently("a").Close()
			wait(2 * limit)
		},
		"it has shown a sign of life": func(p *testbed, wait func(time.Duration)) {
			wait(limit * 3 / 4)
			l := p.listenSilently("a")
			wait(10 * time.Second)
			l.Close()
			wait(limit * 3 / 4)
		},
		"the others had no quorum meanwhile": func(p *testbed, wait func(time.Duration)) {
			wait(10 * time.Second)
			p.members["c"].Close()
			time.Sleep(limit)
			p.start("c")
			wait(limit / 2)
		},
	} {
		t.Run(name, func(t *testing.T) {
			onTestbed(t, func(p *testbed) {
				p.members["a"].Close()
				c := p.joining("new")
				c.lostAfter = limit
				successor := p.startOpening(c)
				test(p, func(d time.Duration) { successor.expectWaiting(d, `"a"`) })
				p.start("a")
				p.expectVoters(successor.expectReady(), 4)
				p.expectVoters(p.members["a"], 4)
			})
		})
	}
}

// TestSilenceStartsAgain: the member may have returned while nobody could look.
func TestSilenceStartsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s silence
		for _, step := range []struct {
			gap    time.Duration
			member uint64
			want   time.Duration
		}{{0, 1, 0}, {time.Minute, 1, time.Minute}, {61 * time.Second, 1, 0}, {time.Second, 2, 0}} {
			time.Sleep(step.gap)
			if s.extend(step.member); time.Since(s.since) != step.want {
				t.Errorf("%+v: silent for %v", step, time.Since(s.since))
			}
		}
	})
}

// TestTwoNamesakes: nothing says which of the two the server succeeds.
func TestTwoNamesakes(t *testing.T) {
	onTestbed(t, func(p *testbed) {
		second, err := p.open(p.joining("second"))
		p.must(err)
		p.expectVoters(second, 4)
		id := second.Status().ID
		second.Close()
		third := p.startOpening(p.impatient("third"))
		third.expectWaiting(time.Minute, id.Hex())
		p.remove(id)
		p.expectVoters(third.expectReady(), 4)
	})
}

// TestUnfinishedMove: a rollout that stops each original without removing it would lose the quorum at the third.
func TestUnfinishedMove(t *testing.T) {
	onTestbed(t, func(p *testbed) {
		first, err := p.open(p.joining("new-a"))
		p.must(err)
		p.expectVoters(first, 4)
		id := p.members["a"].Status().ID
		p.members["a"].Close()
		c := p.impatient("new-b")
		c.Name = "b"
		second := p.startOpening(c)
		second.expectWaiting(time.Minute, id.Hex())
		p.remove(id)
		p.expectVoters(second.expectReady(), 4)
	})
}

// TestNamesakeAtTheListedAddress: the member's host is back without its disk, and advertises another URL.
func TestNamesakeAtTheListedAddress(t *testing.T) {
	onTestbed(t, func(p *testbed) {
		p.members["a"].Close()
		c := p.joining("a")
		c.PeerURLs, c.ListenPeerAlso = []string{"http://a:2381"}, []string{"a:2381"}
		p.must(os.RemoveAll(c.Dir))
		m, err := p.open(c)
		p.must(err)
		p.expectVoters(m, 3)
	})
}

// TestDuplicateOfARebootingMember: a server has a copy of a member's settings, with its peer URL.
func TestDuplicateOfARebootingMember(t *testing.T) {
	onTestbed(t, func(p *testbed) {
		c := p.joining("duplicate")
		c.PeerURLs = []string{"http://a:2380"}
		duplicate := p.startOpening(c)
		duplicate.expectWaiting(5*time.Second, "another server")
		p.members["a"].Close()
		duplicate.expectWaiting(time.Minute, "another server")
		p.start("a")
		p.expectVoters(p.members["a"], 3)
	})
}

// TestDuplicateStartsDuringAReboot: it has never seen the member run, and its peer URL still does not lead to it.
func TestDuplicateStartsDuringAReboot(t *testing.T) {
	onTestbed(t, func(p *testbed) {
		p.members["a"].Close()
		c := p.joining("duplicate")
		c.PeerURLs = []string{"http://a:2380"}
		p.startOpening(c).expectWaiting(time.Minute, "does not lead to this server")
		p.start("a")
		p.expectVoters(p.members["a"], 3)
	})
}

// TestReplacementThatCannotDialItself: as behind a NAT, only the other members reach its peer URL.
func TestReplacementThatCannotDialItself(t *testing.T) {
	onTestbed(t, func(p *testbed) {
		p.members["a"].Close()
		c := p.joining("a")
		p.must(os.RemoveAll(c.Dir))
		p.network.OneWay("a", "a", memnet.Link{Down: true})
		m, err := p.open(c)
		p.must(err)
		p.expectVoters(m, 3)
	})
}

// TestOriginalReturnsAfterNamesake: the original exits. If it waited, it would evict the namesake at its next reboot.
func TestOriginalReturnsAfterNamesake(t *testing.T) {
	// An IP address never replaces a host name, so with that one the cluster still lists the original's peer URL.
	for _, host := range []string{"new", "192.0.2.9"} {
		t.Run(host, func(t *testing.T) {
			onTestbed(t, func(p *testbed) {
				p.members["a"].Close()
				namesake, err := p.open(p.impatient(host))
				p.must(err)
				if _, err := p.open(p.config("a", "a")); condition.Of(err) != condition.Superseded {
					p.Fatalf("the original's first start: %v", err)
				}
				_, err = p.open(p.joining("a"))
				if condition.Of(err) != condition.Clone || !strings.Contains(fmt.Sprint(err), "same --name") {
					p.Fatalf("the original, with AutoReplace: %v", err)
				}
				p.expectVoters(namesake, 3)
				if host != "new" {
					return
				}
				namesake.Close()
				if _, err := p.open(p.joining("a")); condition.Of(err) != condition.Clone {
					p.Fatalf("the original, while the namesake reboots: %v", err)
				}
				namesake, err = p.open(p.joining(host))
				p.must(err)
				p.expectVoters(namesake, 3)
			})
		})
	}
}

// TestNamesakeNeedsAQuorum: a and c may have the only copies of a write, so b alone must not replace a.
func TestNamesakeNeedsAQuorum(t *testing.T) {
	onTestbed(t, func(p *testbed) {
		p.members["a"].Close()
		p.members["c"].Close()
		if _, err := p.open(p.impatient("new")); err == nil {
			p.Fatal("the namesake serves")
		}
		p.start("a")
		p.expectVoters(p.members["a"], 3)
	})
}

// TestNamesakeOfAServingMember: only the namesake cannot reach the original.
func TestNamesakeOfAServingMember(t *testing.T) {
	onTestbed(t, func(p *testbed) {
		p.network.Host("new")
		p.network.OneWay("new", "a", memnet.Link{Down: true})
		successor := p.startOpening(p.impatient("new"))
		time.Sleep(15 * time.Second)
		p.network.OneWay("new", "a", memnet.Link{})
		p.expectVoters(successor.expectReady(), 4)
		p.expectVoters(p.members["a"], 4)
	})
}

// TestOriginalRacesNamesake: whenever the original returns, it is either replaced, or a member beside its namesake.
func TestOriginalRacesNamesake(t *testing.T) {
	long.Sweep(t)
	for reboot := 3 * time.Second; reboot <= 12*time.Second; reboot += 1500 * time.Millisecond {
		onTestbed(t, func(p *testbed) {
			id := p.members["a"].Status().ID
			p.members["a"].Close()
			successor := p.startOpening(p.impatient("new"))
			time.Sleep(reboot)
			original, err := p.open(p.joining("a"))
			if condition.Of(err) == condition.Superseded { // as a supervisor does
				original, err = p.open(p.joining("a"))
			}
			time.Sleep(replaceTimeout)
			switch namesake := successor.expectReady(); {
			case (original == nil) != (namesake.Status().ID == id):
				p.Fatalf("after a reboot of %v, both or neither serve as the member; the original: %v", reboot, err)
			case original == nil:
				p.expectVoters(namesake, 3)
			default:
				p.expectVoters(original, 4)
			}
		})
	}
}
