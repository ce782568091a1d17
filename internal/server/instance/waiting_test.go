package instance

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"strings"
	"syscall"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	"github.com/balsa-raft/balsa/internal/server/listener/waiting"
	"github.com/balsa-raft/balsa/internal/server/platform"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// newPorts returns the ports of a member, which are closed when the test ends.
func newPorts(t *testing.T, c Config) *waiting.Ports {
	c.Logger = slog.New(slog.DiscardHandler)
	ports := waiting.NewPorts(c.WithDefaults(), c.Deps, nil)
	t.Cleanup(ports.Close)
	return ports
}

// waitForSpace serves the probes of a member whose disk is full.
func waitForSpace(t *testing.T, c Config) *waiting.Ports {
	ports := newPorts(t, c)
	ports.ServeProbes(func() error { return platform.ErrDiskFull })
	return ports
}

// TestDiskWaitAddresses: while a member waits, its addresses serve HTTP and reject gRPC. Then they are free.
func TestDiskWaitAddresses(t *testing.T) { simulate(t, testDiskWaitAddresses) }

func testDiskWaitAddresses(t *testing.T) {
	config := testConfig(t)
	config.ListenClients = []string{freeAddress(t)}
	config.ListenHTTP = []string{freeAddress(t)}
	ports := waitForSpace(t, config)
	for _, address := range append(config.ListenHTTP, config.ListenClients...) {
		r, err := httpClient(t).Get("http://" + address + "/livez")
		if err != nil {
			t.Fatal(err)
		}
		text, _ := io.ReadAll(r.Body)
		r.Body.Close()
		if string(text) != "ok\n" {
			t.Errorf("%s responded with %s", address, text)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	_, err := pb.NewKVClient(dial(t, config.ListenClients[0])).Range(ctx, &pb.RangeRequest{Key: []byte("a")})
	if status.Code(err) != codes.Unavailable {
		t.Errorf("a gRPC call returned %v", err)
	}
	ports.Close()
	open(t, config)
}

// TestDiskWaitWithTLS: TLS probes report that the member is alive, even on an address that also serves plaintext.
func TestDiskWaitWithTLS(t *testing.T) { simulate(t, testDiskWaitWithTLS) }

func testDiskWaitWithTLS(t *testing.T) {
	files, client := testcerts.ServerAndClient(t)
	both := func(address string) []string { return []string{"http://" + address, "https://" + address} }
	config := Config{
		Settings: settings.Settings{ListenClients: both(freeAddress(t)), ListenHTTP: both(freeAddress(t))},
		Deps:     settings.Deps{Env: testConfig(t).Env, ClientTLS: files.Accept()},
	}
	waitForSpace(t, config)
	web := httpsClient(t, client.Dial("127.0.0.1"))
	for _, u := range append(config.ListenClients, config.ListenHTTP...) {
		r, err := web.Get(u + "/livez")
		if err != nil {
			t.Error(err)
			continue
		}
		if r.Body.Close(); r.StatusCode != http.StatusOK {
			t.Errorf("%s: %s", u, r.Status)
		}
	}
	expectOnlyOwnPages(t, config.ListenClients[0]+"/health")
	expectOnlyOwnPages(t, config.ListenHTTP[0]+"/metrics")
}

// TestOpenOnAFullDisk: a member whose disk is full is not opened, and the error says how much free space it needs.
func TestOpenOnAFullDisk(t *testing.T) {
	space := platform.DiskSpace{Free: 15 << 20, Total: 512 << 20}
	c := &run{}
	c.Disk = &platform.Disk{Dir: "data", Measure: func(string) (platform.DiskSpace, error) { return space, nil }}
	err := c.checkDisk()
	if !platform.IsDiskFull(err) || !strings.Contains(err.Error(), "data has 15 MiB free, and a start needs 16 MiB") {
		t.Errorf("on a full disk: %v", err)
	}
	space.Free = 16 << 20
	if err := c.checkDisk(); err != nil {
		t.Errorf("with little free space: %v", err)
	}
	failed := fmt.Errorf("%w: %w", balsa.ErrFailed, &fs.PathError{Err: syscall.ENOSPC})
	if !platform.IsDiskFull(failed) || platform.IsDiskFull(balsa.ErrClosed) || platform.IsDiskFull(nil) {
		t.Error("a failed write on a full disk is not recognised")
	}
}
