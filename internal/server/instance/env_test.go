package instance

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/server/platform"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/transport/memnet"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// simulation is the environment of a test that runs in a synctest bubble.
type simulation struct {
	network   *memnet.Network
	realFiles bool
	lastPort  int
}

// simulations maps a testing.TB to its *simulation. The helpers give any other test real sockets and files.
var simulations sync.Map

// localHost is the host of all servers, and by default of their clients.
const localHost = "127.0.0.1"

// simulate runs a test in parallel with others, on a simulated clock, network and file system. The test fails if it
// leaves a goroutine behind. The clock advances only while all goroutines wait, so a polling loop must sleep.
func simulate(t *testing.T, test func(*testing.T)) {
	t.Parallel()
	simulateAlone(t, test)
}

// simulateAlone is simulate for a test that measures the whole process, and so cannot run in parallel.
func simulateAlone(t *testing.T, test func(*testing.T)) {
	synctest.Test(t, func(t *testing.T) {
		simulations.Store(t, &simulation{network: memnet.New(), lastPort: 10_000})
		t.Cleanup(func() { simulations.Delete(t) })
		test(t)
	})
}

func simulationOf(t testing.TB) *simulation {
	s, _ := simulations.Load(t)
	sim, _ := s.(*simulation)
	return sim
}

// useRealFiles gives the members of a simulated test real data directories. The clock does not advance during their
// I/O.
func useRealFiles(t *testing.T) { simulationOf(t).realFiles = true }

// newEnv returns the environment and the empty data directory of a new member.
func newEnv(t testing.TB) (env platform.Env, dir string) {
	sim := simulationOf(t)
	if sim != nil {
		env.Network = sim.network.Host(localHost)
	}
	if sim == nil || sim.realFiles {
		return env, t.TempDir()
	}
	env.FS, dir = memfs.New(), "simulated"
	if err := env.FS.MkdirAll(dir); err != nil {
		t.Fatal(err)
	}
	return env, dir
}

// freeAddress returns an address on which a member can listen, also after a restart.
func freeAddress(t testing.TB) string {
	sim := simulationOf(t)
	if sim == nil {
		return loopback.Address(t)
	}
	sim.lastPort++
	return fmt.Sprintf("%s:%d", localHost, sim.lastPort)
}

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// dialer dials over the test's network.
func dialer(t testing.TB) dialFunc {
	if sim := simulationOf(t); sim != nil {
		return sim.network.Host(localHost).DialContext
	}
	return new(net.Dialer).DialContext
}

// dialTCP opens a connection, which is closed when the test ends.
func dialTCP(t testing.TB, address string) net.Conn {
	t.Helper()
	conn, err := dialer(t)(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// dial returns a gRPC client, which is closed when the test ends. The options override its defaults.
func dial(t testing.TB, address string, options ...grpc.DialOption) *grpc.ClientConn {
	t.Helper()
	defaults := []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials()), withDialer(dialer(t))}
	conn, err := grpc.NewClient("passthrough:///"+address, append(defaults, options...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

func withDialer(dial dialFunc) grpc.DialOption {
	return grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
		return dial(ctx, "tcp", address)
	})
}

// httpTransport returns a transport whose idle connections are closed when the test ends. secure may be nil.
func httpTransport(t testing.TB, secure *tls.Config) *http.Transport {
	transport := &http.Transport{DialContext: dialer(t), TLSClientConfig: secure}
	t.Cleanup(transport.CloseIdleConnections)
	return transport
}

func httpClient(t testing.TB) *http.Client { return httpsClient(t, nil) }

func httpsClient(t testing.TB, secure *tls.Config) *http.Client {
	return &http.Client{Timeout: testTimeout, Transport: httpTransport(t, secure)}
}

func websocketDialer(t testing.TB) *websocket.Dialer {
	return &websocket.Dialer{NetDialContext: dialer(t)}
}

// TestSimulatedEnv: a server on a simulated environment keeps everything there.
func TestSimulatedEnv(t *testing.T) { simulate(t, testSimulatedEnv) }

func testSimulatedEnv(t *testing.T) {
	c := testConfig(t)
	c.ListenPeer = freeAddress(t)
	s, err := openPublic(t, c)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	<-s.Ready()
	caller{t, dial(t, s.Addrs()[0].String())}.mustCall("Put", `key:"a"`)
	if code, body := httpGetAt(t, c.ListenPeer, "/version"); code != http.StatusOK {
		t.Errorf("the peer port: %d %s", code, body)
	}
	time.Sleep(time.Second)
	if d := s.run.Disk.Status(); d.Known {
		t.Errorf("the server measures a real disk: %v", d)
	}
	s.Close()
	names, err := c.Env.FS.List(c.Dir)
	if err != nil || !slices.Contains(names, "identity") || !slices.Contains(names, "timeline") {
		t.Errorf("the data directory has %q: %v", names, err)
	}
	if _, err := c.Env.FS.Open(filepath.Join(c.Dir, "store", "current")); err != nil {
		t.Errorf("the store's files: %v", err)
	}
	if _, err := os.Stat(c.Dir); err == nil {
		t.Errorf("the server has created the real directory %s", c.Dir)
	}
}

func TestAwaitFreeSpaceOnSimulatedEnv(t *testing.T) { simulate(t, testAwaitFreeSpaceOnSimulatedEnv) }

func testAwaitFreeSpaceOnSimulatedEnv(t *testing.T) {
	env, dir := newEnv(t)
	c := Config{
		Settings: settings.Settings{Dir: dir, ListenClients: []string{freeAddress(t)}},
		Deps:     settings.Deps{Env: env},
	}
	ended := make(chan error, 1)
	ports := newPorts(t, c)
	go func() { ended <- ports.AwaitSpace(t.Context(), platform.ErrDiskFull, time.Minute) }()
	synctest.Wait()
	if code, body := httpGetAt(t, c.ListenClients[0], "/livez"); code != http.StatusOK {
		t.Errorf("/livez: %d %s", code, body)
	}
	if err := <-ended; err != nil {
		t.Error(err)
	}
}
