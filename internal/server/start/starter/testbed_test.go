package starter

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/transport/memnet"
	"github.com/balsa-raft/balsa/vfs"
)

// testbed runs the members a, b and c on a simulated network. Each host has the name of its first member.
type testbed struct {
	*testing.T
	network *memnet.Network
	root    string
	members map[string]*Member

	startAfter map[string]time.Duration
	onOpen     func(*Member) // may be nil
}

func onTestbed(t *testing.T, test func(*testbed)) {
	synctest.Test(t, func(t *testing.T) {
		p := &testbed{T: t, network: memnet.New(), root: t.TempDir(), members: map[string]*Member{}}
		p.start("a", "b", "c")
		test(p)
	})
}

func (p *testbed) must(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

func (p *testbed) config(name, host string) Config {
	c := Config{Settings: settings.Settings{
		Name: name, Dir: filepath.Join(p.root, host), ListenClients: []string{host + ":2379"},
		ListenPeer: host + ":2380", PeerURLs: []string{"http://" + host + ":2380"},
	}}
	c.Logger = slog.New(slog.NewTextHandler(p.Output(), nil)).With("host", host)
	for _, name := range []string{"a", "b", "c"} {
		m := settings.Member{Name: name, PeerURLs: []string{"http://" + name + ":2380"}}
		c.InitialCluster = append(c.InitialCluster, m)
	}
	return c
}

// open returns a member that is ready within 20 seconds.
func (p *testbed) open(c Config) (*Member, error) { return p.openWithin(20*time.Second, c) }

// openWithin returns a member that is ready in time. Like a supervisor, it opens a reverted one again.
func (p *testbed) openWithin(timeout time.Duration, c Config) (*Member, error) {
	host, _, _ := strings.Cut(c.ListenPeer, ":")
	time.Sleep(p.startAfter[host])
	c.Env.Network = p.network.Host(host)
	ctx, cancel := context.WithTimeout(p.Context(), timeout)
	defer cancel()
	for {
		m, err := c.open(ctx)
		if err != nil {
			return nil, err
		}
		if p.onOpen != nil {
			p.onOpen(m)
		}
		select {
		case <-m.Ready():
			p.Cleanup(func() { m.Close() })
			return m, nil
		case <-ctx.Done():
		case <-m.Done():
		}
		err = m.Err()
		m.Close()
		if condition.Of(err) != condition.Reverted {
			return nil, errors.Join(err, ctx.Err())
		}
	}
}

func (p *testbed) openAll(configs ...Config) (ready int, _ error) {
	members, errs := make([]*Member, len(configs)), make([]error, len(configs))
	var opening sync.WaitGroup
	for i, c := range configs {
		opening.Go(func() { members[i], errs[i] = p.open(c) })
	}
	opening.Wait()
	for i, m := range members {
		if m != nil {
			p.members[configs[i].Name] = m
			ready++
		}
	}
	time.Sleep(time.Second) // all have the last entry
	return ready, errors.Join(errs...)
}

func (p *testbed) start(names ...string) {
	p.Helper()
	var configs []Config
	for _, name := range names {
		configs = append(configs, p.config(name, name))
	}
	_, err := p.openAll(configs...)
	p.must(err)
}

func (p *testbed) copy(from, to string) {
	to = filepath.Join(p.root, to)
	p.must(errors.Join(os.RemoveAll(to), os.CopyFS(to, os.DirFS(filepath.Join(p.root, from)))))
}

// snapshot copies a stopped member. Then it restarts that, and writes a key.
func (p *testbed) snapshot(name string) {
	p.members[name].Close()
	p.copy(name, "copy-"+name)
	p.start(name)
	p.put(name)
	time.Sleep(time.Second)
}

func (p *testbed) put(name string) {
	put, body := httptest.NewRecorder(), strings.NewReader(`{"key":"aw=="}`)
	p.members[name].Calls().ServeHTTP(put, httptest.NewRequest("POST", "/v3/kv/put", body))
	if put.Code != http.StatusOK {
		p.Fatal(put.Body)
	}
}

// get returns the key with its revision.
func (p *testbed) get(name string) string {
	get, body := httptest.NewRecorder(), strings.NewReader(`{"key":"aw=="}`)
	p.members[name].Calls().ServeHTTP(get, httptest.NewRequest("POST", "/v3/kv/range", body))
	_, kvs, ok := strings.Cut(get.Body.String(), `"kvs"`)
	if !ok {
		p.Fatal(get.Body)
	}
	return kvs
}

func TestLiveSnapshots(t *testing.T) {
	const ms = time.Millisecond
	for name, test := range map[string]struct {
		toB, toC time.Duration // from the previous copy
		late     time.Duration // from the start of a and b to that of c
		delay    time.Duration
	}{
		"no proof":                      {late: 1500 * ms},
		"proof against one":             {toB: 3000 * ms},
		"late newest":                   {toB: 3000 * ms, toC: 3000 * ms, late: 9000 * ms},
		"slow links":                    {toB: 3000 * ms, toC: 3000 * ms, delay: 300 * ms},
		"slow links, proof against one": {toB: 3000 * ms, delay: 150 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			onTestbed(t, func(p *testbed) {
				names := []string{"a", "b", "c"}
				p.copyAfterWrites("a", 0)
				p.copyAfterWrites("b", test.toB)
				p.copyAfterWrites("c", test.toC)
				want := p.get("c")
				p.startAfter = map[string]time.Duration{"c": test.late}
				for i, name := range names {
					p.members[name].Close()
					p.copy("copy-"+name, name)
					p.network.BothWays(name, names[(i+1)%3], memnet.Link{Delay: test.delay})
				}
				p.start(names...)
				for _, name := range names {
					if got := p.get(name); got != want {
						p.Errorf("%s has %s, and the newest copy had %s", name, got, want)
					}
				}
			})
		})
	}
}

// copyAfterWrites copies a running member.
func (p *testbed) copyAfterWrites(name string, d time.Duration) {
	for range d / time.Second {
		p.put(name)
		time.Sleep(time.Second)
	}
	p.put(name)
	synctest.Wait()
	p.copy(name, "copy-"+name)
}

// TestRestartWithoutAVoter measures simulated time.
func TestRestartWithoutAVoter(t *testing.T) {
	onTestbed(t, func(p *testbed) {
		for _, m := range p.members {
			m.Close()
		}
		since := time.Now()
		p.start("a", "b")
		if took := time.Since(since) - time.Second; took > 5*time.Second { // start sleeps for a second
			p.Errorf("a quorum has started in %v", took)
		}
	})
}

func TestStaggeredSnapshots(t *testing.T) {
	onTestbed(t, func(p *testbed) {
		p.snapshot("a")
		p.snapshot("b")
		newest := p.members["c"].Status().CommitIndex
		p.snapshot("c")
		for name, m := range p.members {
			m.Close()
			p.copy("copy-"+name, name)
		}
		a, b, c := p.config("a", "a"), p.config("b", "b"), p.config("c", "c")
		elsewhere := p.config("a", "copy-a")
		elsewhere.PeerURLs = nil
		for what, configs := range map[string][]Config{"without a": {b, c}, "with a copy of a": {elsewhere, b, c}} {
			if ready, _ := p.openAll(configs...); ready > 0 {
				p.Fatalf("%s, %d members serve", what, ready)
			}
		}
		if s, _ := datadir.InspectWithEtcd(vfs.OS(), elsewhere.Dir); s.Kind != datadir.Reverted {
			p.Fatalf("the copy is %s", s.Kind)
		}
		_, err := p.openAll(a, b, c)
		p.must(err)
		p.members["c"].Close()
		p.members["a"].Close()
		p.start("a")
		if got := p.members["a"].Status().CommitIndex; got <= newest {
			p.Errorf("a has committed %d entries, and the newest copy had %d", got, newest)
		}
	})
}

func TestRevertedBesideAQuorum(t *testing.T) {
	onTestbed(t, func(p *testbed) {
		p.snapshot("a")
		if _, err := p.open(p.config("a", "copy-a")); condition.Of(err) != condition.Clone {
			p.Errorf("beside its original: %v", err)
		}
		p.members["a"].Close()
		p.copy("copy-a", "a")
		if _, err := p.open(p.config("a", "a")); condition.Of(err) != condition.Reverted {
			p.Errorf("in place of its original: %v", err)
		}
	})
}
