package waiting

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/server/platform"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// countingNetwork counts the listeners that were opened.
type countingNetwork struct {
	transport.Network
	binds atomic.Int64
}

func (n *countingNetwork) Listen(ctx context.Context, network, address string) (net.Listener, error) {
	l, err := n.Network.Listen(ctx, network, address)
	if err == nil {
		n.binds.Add(1)
	}
	return l, err
}

// simulatedPorts are the ports of host a, on a simulated network and clock.
type simulatedPorts struct {
	*Ports
	t       *testing.T
	network *countingNetwork
}

func withPorts(t *testing.T, s settings.Settings, test func(*testing.T, simulatedPorts)) {
	synctest.Test(t, func(t *testing.T) {
		network := &countingNetwork{Network: memnet.New().Host("a")}
		deps := settings.Deps{Env: platform.Env{Network: network}, Logger: slog.New(slog.DiscardHandler)}
		p := simulatedPorts{NewPorts(s.WithDefaults(), deps, nil), t, network}
		defer p.Close()
		test(t, p)
	})
}

// run serves the lent listeners as a member does, until stop is called.
func (p simulatedPorts) run() (addresses []string, stop func()) {
	all, err := p.Lend()
	if err != nil {
		p.t.Fatal(err)
	}
	respond := func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "running") }
	member := &http.Server{Handler: http.HandlerFunc(respond)}
	for _, l := range slices.Concat(all.Clients, all.ClientHTTP, all.Probes) {
		addresses = append(addresses, l.Addr().String())
		go member.Serve(l)
	}
	synctest.Wait()
	return addresses, func() { member.Close() }
}

func (p simulatedPorts) waitFor(reason string) {
	p.ServeProbes(func() error { return errors.New(reason) })
}

// client keeps its connections.
func (p simulatedPorts) client() *http.Client {
	return &http.Client{Timeout: time.Minute, Transport: &http.Transport{DialContext: p.network.DialContext}}
}

func (p simulatedPorts) expect(client *http.Client, address, want string) {
	p.t.Helper()
	r, err := client.Get("http://" + address + "/readyz")
	got := fmt.Sprint(err)
	if err == nil {
		body, _ := io.ReadAll(r.Body)
		r.Body.Close()
		got = string(body)
	}
	if !strings.Contains(got, want) {
		p.t.Errorf("%s: got %q, want %q", address, got, want)
	}
}

func TestPortsAreBoundOnce(t *testing.T) {
	s := settings.Settings{ListenClients: []string{"a:1", "a:0", "a:0"}, ListenHTTP: []string{"a:0"}}
	withPorts(t, s, func(t *testing.T, p simulatedPorts) {
		p.waitFor("joining")
		addresses, stop := p.run()
		stop()
		client := p.client()
		expectAtAll := func(want string) {
			t.Helper()
			for _, address := range addresses {
				p.expect(client, address, want)
			}
		}
		p.waitFor("restarting")
		expectAtAll("restarting")
		p.waitFor("replacing")
		expectAtAll("replacing")
		again, stop := p.run()
		defer stop()
		expectAtAll("running")
		distinct := len(slices.Compact(slices.Sorted(slices.Values(addresses))))
		if binds := p.network.binds.Load(); binds != 4 || distinct != 4 || !slices.Equal(again, addresses) {
			t.Errorf("%d binds for %q, and then %q", binds, addresses, again)
		}
	})
}

var onePort = settings.Settings{ListenClients: []string{"a:1"}}

// A script that waits for the port, and then sends one request, works with etcd.
func TestHeldConnectionReachesTheMember(t *testing.T) {
	withPorts(t, onePort, func(t *testing.T, p simulatedPorts) {
		if err := p.BindClients(); err != nil {
			t.Fatal(err)
		}
		var clients sync.WaitGroup
		for range 3 {
			clients.Go(func() { p.expect(p.client(), "a:1", "running") })
		}
		time.Sleep(time.Second)
		_, stop := p.run()
		defer stop()
		clients.Wait()
	})
}

func TestStopHolding(t *testing.T) {
	withPorts(t, onePort, func(t *testing.T, p simulatedPorts) {
		p.StopHolding(errors.New("asking"))
		p.expect(p.client(), "a:1", "refused")
		if err := p.BindClients(); err != nil {
			t.Fatal(err)
		}
		p.StopHolding(errors.New("asking"))
		p.expect(p.client(), "a:1", "asking")
		p.waitFor("no quorum")
		p.StopHolding(errors.New("asking"))
		p.expect(p.client(), "a:1", "no quorum")
	})
}

func TestLastRunFreesThePorts(t *testing.T) {
	withPorts(t, onePort, func(t *testing.T, p simulatedPorts) {
		_, stop := p.run()
		p.CloseOnReturn()
		p.expect(p.client(), "a:1", "running")
		stop()
		p.expect(p.client(), "a:1", "refused")
	})
}

func TestProbesSkipAPortInUse(t *testing.T) {
	s := settings.Settings{ListenClients: []string{"a:1", "a:2"}}
	withPorts(t, s, func(t *testing.T, p simulatedPorts) {
		other, err := p.network.Listen(t.Context(), "tcp", "a:1")
		if err != nil {
			t.Fatal(err)
		}
		p.waitFor("joining")
		p.expect(p.client(), "a:2", "joining")
		if _, err := p.Lend(); err == nil {
			t.Error("the member runs without one of its ports")
		}
		other.Close()
		_, stop := p.run()
		defer stop()
		p.expect(p.client(), "a:1", "running")
	})
}

// A restore may replace the directory that has the socket.
func TestDeletedUnixSocketIsBoundAgain(t *testing.T) {
	t.Chdir(t.TempDir())
	s := settings.Settings{ListenClients: []string{"unix://socket"}}
	p := NewPorts(s.WithDefaults(), settings.Deps{}, nil)
	defer p.Close()
	if err := errors.Join(p.BindClients(), os.Remove("socket"), p.BindClients()); err != nil {
		t.Fatal(err)
	}
	conn, err := net.Dial("unix", "socket")
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()
}
