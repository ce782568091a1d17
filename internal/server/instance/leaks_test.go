package instance

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"time"
	"weak"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// The tests in this file inspect the whole process, so they are not parallel.

// processResources returns the goroutines with their stacks, and on Linux the open files and sockets.
func processResources() map[string]string {
	all, stacks := map[string]string{}, make([]byte, 4<<20)
	for stack := range strings.SplitSeq(string(stacks[:runtime.Stack(stacks, true)]), "\n\n") {
		name, _, _ := strings.Cut(stack, " [")
		all[name] = stack
	}
	descriptors, _ := filepath.Glob("/proc/self/fd/*")
	for _, d := range descriptors {
		if target, err := os.Readlink(d); err == nil {
			all[target] = d + " is " + target
		}
	}
	return all
}

// checkLeaks fails if run leaves a goroutine, a descriptor or a file in temp, which is also the process's TMPDIR.
func checkLeaks(t *testing.T, run func(t *testing.T, temp string)) {
	temp, err := os.MkdirTemp("", "") // t.TempDir may be too long for a Unix socket
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(temp)
	before := processResources()
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // finalizers would close leaked descriptors
	t.Run("run", func(t *testing.T) {
		t.TempDir() // so that the data directories are not in temp
		t.Setenv("TMPDIR", temp)
		run(t, temp)
	})
	if files, _ := os.ReadDir(temp); len(files) > 0 {
		t.Errorf("files remain: %v", files)
	}
	for pause := time.Millisecond; ; pause *= 2 {
		var leaked []string
		for name, description := range processResources() {
			if before[name] == "" {
				leaked = append(leaked, description)
			}
		}
		if len(leaked) == 0 {
			return
		}
		if pause > testTimeout/2 {
			t.Fatal(strings.Join(leaked, "\n\n"))
		}
		time.Sleep(pause)
	}
}

// fullConfigs returns a cluster that has TLS, backups, audit logs and every kind of listener.
func fullConfigs(t *testing.T, members int, sockets string) []Config {
	configs, initial := make([]Config, members), make([]settings.Member, members)
	files, archive := testcerts.New(t, testcerts.NewCA(t)), t.TempDir()
	for i := range configs {
		c := testConfig(t)
		c.ID, c.Name, c.ListenPeer, c.Members = uint64(i+1), fmt.Sprint(i), freeAddress(t), initial
		initial[i] = settings.Member{ID: c.ID, Name: c.Name, PeerURLs: []string{"https://" + c.ListenPeer}}
		socket := "unix://" + filepath.Join(sockets, c.Name)
		c.ListenClients = []string{"http://127.0.0.1:0", "https://127.0.0.1:0", socket + "c"}
		c.ListenHTTP, c.ListenClientHTTP = []string{socket + "m"}, []string{socket + "h"}
		c.ListenPeerAlso = []string{socket + "p"}
		c.ClientTLS, c.PeerTLS = files.Accept(), &node.TLS{Accept: files.Accept(), Dial: files.Dial(testcerts.Name)}
		c.Archive, c.AuditLog = &node.Archive{Store: node.DirStore(archive)}, filepath.Join(t.TempDir(), "audit")
		c.HeartbeatInterval, c.ElectionTimeout, c.Logger = 0, 0, slog.New(slog.DiscardHandler)
		configs[i] = c
	}
	return configs
}

// leaveCallsOpen starts calls of each kind, and does not end them.
func leaveCallsOpen(t *testing.T, s *Server) {
	address, conn := s.Addrs()[0].String(), dialInProcess(t, s)
	eventually(t, "a put", func() bool { return strings.HasPrefix(caller{t, conn}.call("Put", `key:"a"`), "header:") })
	caller{t, conn}.watch("a", "")
	caller{t, dial(t, address)}.watch("a", "")
	pb.NewLeaseClient(conn).LeaseKeepAlive(t.Context())
	if snapshot, err := pb.NewMaintenanceClient(conn).Snapshot(t.Context(), &pb.SnapshotRequest{}); err == nil {
		snapshot.Recv()
	}
	httpGetAt(t, address, "/metrics")
	for path, body := range map[string]string{"watch": `{"create_request":{"key":"YQ=="}}`, "balsa/diagnosis": "{}"} {
		r, err := httpClient(t).Post("http://"+address+"/v3/"+path, "application/json", strings.NewReader(body))
		if err != nil || r.StatusCode != http.StatusOK {
			t.Fatalf("%s: %v, %v", path, r, err)
		}
		t.Cleanup(func() { r.Body.Close() })
	}
}

func TestCloseLeaksNothing(t *testing.T) {
	var stores []weak.Pointer[kv.Store]
	checkLeaks(t, func(t *testing.T, temp string) {
		var servers []*Server
		for _, c := range fullConfigs(t, 3, temp) {
			s, err := openPublic(t, c)
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			servers, stores = append(servers, s), append(stores, weak.Make(s.member.Store.(*kv.Store)))
		}
		var silent []net.Conn
		for _, s := range servers {
			<-s.Ready()
			silent = append(silent, dialTCP(t, s.Addrs()[1].String()), dialTCP(t, s.run.ListenPeer))
			leaveCallsOpen(t, s)
		}
		for _, s := range servers {
			s.Close()
		}
		for _, c := range silent {
			c.SetDeadline(time.Now().Add(testTimeout))
			if _, err := io.ReadAll(c); os.IsTimeout(err) {
				t.Errorf("the connection to %s is still open", c.RemoteAddr())
			}
		}
	})
	for _, store := range stores {
		eventually(t, "the store to be garbage", func() bool {
			runtime.GC()
			return store.Value() == nil
		})
	}
}

func TestFailedOpenLeaksNothing(t *testing.T) {
	checkLeaks(t, func(t *testing.T, temp string) {
		taken, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer taken.Close()
		for what, change := range map[string]func(*Config){
			"metrics port": func(c *Config) { c.ListenHTTP = append(c.ListenHTTP, taken.Addr().String()) },
			"peer port":    func(c *Config) { c.ListenPeerAlso = append(c.ListenPeerAlso, taken.Addr().String()) },
			"audit log":    func(c *Config) { c.AuditLog = t.TempDir() },
			"store":        func(c *Config) { c.OpenStore = func() (kv.Disk, error) { return nil, os.ErrInvalid } },
			"identity":     func(c *Config) { os.Mkdir(filepath.Join(c.Dir, "identity"), 0o700) },
		} {
			c := fullConfigs(t, 1, temp)[0]
			change(&c)
			if s, err := openPublic(t, c); err == nil {
				s.Close()
				t.Errorf("Open succeeded with an unusable %s", what)
			}
		}
	})
}
