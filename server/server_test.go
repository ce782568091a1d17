package server

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/server/config/loader"
)

// soleMember returns the configuration of a cluster of one. Without dir, it has InMemory.
func soleMember(dir string) Config {
	return Config{
		Name: "a", ID: 1, ClusterID: 7, Dir: dir, InMemory: dir == "", ListenClients: []string{"127.0.0.1:0"},
		Members: []Member{{ID: 1, Name: "a", PeerURLs: []string{"http://127.0.0.1:0"}}},
		Logger:  slog.New(slog.DiscardHandler),
	}
}

func open(t *testing.T, c Config) *Server {
	t.Helper()
	s, err := Open(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

func awaitReady(t *testing.T, s *Server) {
	t.Helper()
	select {
	case <-s.Ready():
	case <-s.Done():
		t.Fatal(s.Err())
	case <-time.After(time.Minute):
		t.Fatal("the member is not ready")
	}
}

// callGateway returns the status of a range request.
func callGateway(s *Server) int {
	response := httptest.NewRecorder()
	request := httptest.NewRequest(http.MethodPost, "/v3/kv/range", strings.NewReader(`{"key":"aw=="}`))
	s.Calls().ServeHTTP(response, request)
	return response.Code
}

func TestInMemory(t *testing.T) {
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	s := open(t, soleMember(""))
	awaitReady(t, s)
	cluster := balsa.Config{ClusterID: 7, Members: []balsa.Member{{ID: 1}}}.Cluster()
	status := s.Status()
	if status.ID != 1 || status.Cluster != cluster || strings.HasSuffix(status.Members[0].Address, ":2380") {
		t.Errorf("got %+v, want member 1 of cluster %d on a free port", status, cluster)
	}
	if code := callGateway(s); code != http.StatusOK || s.Err() != nil {
		t.Errorf("while it runs: status %d, error %v", code, s.Err())
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	if code := callGateway(s); code != http.StatusServiceUnavailable || !errors.Is(s.Err(), balsa.ErrClosed) {
		t.Errorf("after Close: status %d, error %v", code, s.Err())
	}
	if files, err := os.ReadDir(temp); err != nil || len(files) > 0 {
		t.Errorf("the temporary directory has %v, %v", files, err)
	}
}

// One goroutine opens all members, and knows the address of each before the next one runs.
func TestCluster(t *testing.T) {
	c := soleMember("")
	c.Members, c.HeartbeatInterval, c.ElectionTimeout = nil, 20*time.Millisecond, 200*time.Millisecond
	for id := range uint64(2) {
		urls := []string{"http://" + loopback.Address(t)}
		c.Members = append(c.Members, Member{ID: id + 1, Name: fmt.Sprint("n", id), PeerURLs: urls})
	}
	var servers []*Server
	var urls []string
	for _, m := range c.Members {
		c.ID, c.Name = m.ID, m.Name
		s := open(t, c)
		servers, urls = append(servers, s), append(urls, "http://"+s.Addrs()[0].String())
	}
	awaitReady(t, servers[0])
	awaitReady(t, servers[1])
	callGateway(servers[0]) // a linearizable read, after which it knows the other's URL
	if got := servers[0].Others(); len(got) != 1 || got[0] != urls[1] {
		t.Errorf("the others are %q, want %s", got, urls[1])
	}
}

func TestInvalidConfig(t *testing.T) {
	for want, change := range map[string]func(*Config){
		"InMemory excludes":   func(c *Config) { c.Dir = t.TempDir() },
		"Dir is empty":        func(c *Config) { c.InMemory = false },
		"has no peer URL":     func(c *Config) { c.ID = 2 },
		"two members called":  func(c *Config) { c.Members = append(c.Members, Member{ID: 2, Name: "a"}) },
		"Period excludes":     func(c *Config) { c.CompactionPeriod, c.CompactionRevisions = time.Hour, 1 },
		`--max-learners "-1"`: func(c *Config) { c.MaxLearners = -1 },
	} {
		c := soleMember("")
		change(&c)
		s, err := Open(t.Context(), c)
		if err == nil {
			s.Close()
		}
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// TestEveryFieldArrives compares each field with the one of the same name in the loaded settings.
func TestEveryFieldArrives(t *testing.T) {
	periodic := Config{
		Dir: t.TempDir(), ID: 1, Members: []Member{{ID: 1, PeerURLs: []string{"http://127.0.0.1:1"}}},
		ListenClients: []string{"127.0.0.1:2"}, ListenHTTP: []string{"127.0.0.1:3"}, ListenPeer: "127.0.0.1:4",
		Name: "a", AdvertiseClientURLs: []string{"http://127.0.0.1:5"}, UnsafeNoFsync: true,
		HeartbeatInterval: 6 * time.Millisecond, ElectionTimeout: 7 * time.Second, MaxTxnOps: 8, MaxRequestBytes: 9,
		MaxLearners: 10, QuotaBackendBytes: -1, CompactionPeriod: 11 * time.Minute,
		WatchProgressInterval: 12 * time.Second, AuthToken: "simple", AuthTokenTTL: 1300 * time.Millisecond,
		BcryptCost: 14, Pprof: true,
	}
	byRevision := periodic
	byRevision.CompactionPeriod, byRevision.CompactionRevisions = 0, 15
	isTested := map[string]bool{"InMemory": true, "ID": true, "Members": true, "ClusterID": true, "Logger": true}
	text := func(v reflect.Value) string { return strings.ReplaceAll(fmt.Sprint(v), "http://", "") }
	for _, c := range []Config{periodic, byRevision} {
		s, _, err := loader.Load(loader.Input{Flags: c.flags(), Embedded: true})
		if err != nil {
			t.Fatal(err)
		}
		for field, want := range reflect.ValueOf(c).Fields() {
			got := reflect.ValueOf(s.Settings).FieldByName(field.Name)
			if !got.IsValid() {
				continue
			}
			isTested[field.Name] = isTested[field.Name] || !want.IsZero()
			if text(got) != text(want) {
				t.Errorf("%s is %v, want %v", field.Name, got, want)
			}
		}
	}
	for field := range reflect.TypeFor[Config]().Fields() {
		if !isTested[field.Name] {
			t.Errorf("%s has no value in this test, or no setting", field.Name)
		}
	}
}

func TestWorkingDirectoryMayChange(t *testing.T) {
	t.Chdir(t.TempDir())
	c := soleMember("data")
	c.Members[0].PeerURLs = []string{"http://" + loopback.Address(t)}
	c.UnsafeNoFsync = true // the library takes that file system for a custom one
	s := open(t, c)
	t.Chdir(t.TempDir())
	awaitReady(t, s)
	// Close writes to the data directory and to the store.
	if err := errors.Join(os.MkdirAll("data/member/store", 0o700), s.Close()); err != nil {
		t.Error(err)
	}
	for _, pattern := range []string{"data/*", "data/member/*"} {
		if files, _ := filepath.Glob(pattern); len(files) != 1 {
			t.Errorf("the new working directory has %v", files)
		}
	}
}
