package main

import (
	"bytes"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
)

// TestServer runs the command against real members, with very small loads.
func TestServer(t *testing.T) {
	t.Parallel()
	program := filepath.Join(t.TempDir(), "balsa")
	if err := buildServer(t.Context(), checkout, program); err != nil {
		t.Fatal(err)
	}
	server := func(t *testing.T, args ...string) (string, error) {
		dir := t.TempDir()
		var out bytes.Buffer
		err := run(t.Context(), append([]string{"server", "-clients", "4", "-keys", "50", "-seconds", "0.05",
			"-warm-up", "0.01", "-rounds", "1", "-dir", dir}, args...), &out, io.Discard)
		if left, _ := os.ReadDir(dir); len(left) > 0 {
			t.Errorf("left behind: %v", left)
		}
		return out.String(), err
	}
	t.Run("all loads", func(t *testing.T) {
		out, err := server(t, "-systems", "balsa="+program, "-loads", "all")
		if err != nil {
			t.Fatal(err)
		}
		for _, l := range serverLoads {
			if !strings.Contains(out, "  "+l.name+", 4 clients ") && !strings.Contains(out, "  "+l.name+" ") &&
				!strings.Contains(out, "  "+l.name+": ") {
				t.Errorf("the table lacks %s:\n%s", l.name, out)
			}
		}
	})
	t.Run("TLS, users and profiles", func(t *testing.T) {
		profiles := t.TempDir()
		if _, err := server(t, "-systems", "balsa="+program, "-loads", "get,kubernetes,day", "-tls", "-users",
			"-connections", "1", "-profile", profiles); err != nil {
			t.Fatal(err)
		}
		if files, _ := os.ReadDir(profiles); len(files) != 2*serverMembers {
			t.Errorf("profiles: %v", files)
		}
	})
	t.Run("slow", func(t *testing.T) { testSlow(t, program) })
	t.Run("large", func(t *testing.T) { testLarge(t, program) })
	t.Run("replicas", func(t *testing.T) { testReplicas(t, program) })
	t.Run("backup", func(t *testing.T) {
		var out bytes.Buffer
		err := run(t.Context(), []string{"backup", "-balsa", program, "-etcdutl", "none", "-megabytes", "1",
			"-seconds", "0.3", "-rounds", "1", "-dir", t.TempDir()}, &out, io.Discard)
		if err != nil || !strings.Contains(out.String(), "until archived") ||
			!strings.Contains(out.String(), "restore, 1 MB") {
			t.Errorf("%v:\n%s", err, &out)
		}
	})
	t.Run("failed operation", func(t *testing.T) {
		limited := filepath.Join(t.TempDir(), "limited")
		script := "#!/bin/sh\nexec '" + program + "' \"$@\" --max-request-bytes=65536\n"
		if err := os.WriteFile(limited, []byte(script), 0o700); err != nil {
			t.Fatal(err)
		}
		_, err := server(t, "-systems", "limited="+limited, "-loads", "watch-keys", "-size", "100000", "-seconds", "1")
		if err == nil || !strings.Contains(err.Error(), "operations failed") {
			t.Errorf("got %v", err)
		}
	})
}

// scriptedWatch creates a watcher, sends its responses, and keeps the stream open.
type scriptedWatch struct {
	pb.UnimplementedWatchServer
	responses []*pb.WatchResponse
}

func (s scriptedWatch) Watch(stream pb.Watch_WatchServer) error {
	for _, r := range append([]*pb.WatchResponse{{Created: true}}, s.responses...) {
		if err := stream.Send(r); err != nil {
			return err
		}
	}
	<-stream.Context().Done()
	return nil
}

// TestWatchEvents: a watcher must receive exactly one event for each write.
func TestWatchEvents(t *testing.T) {
	events := func(n int) *pb.WatchResponse {
		r := &pb.WatchResponse{Header: &pb.ResponseHeader{Revision: 7}}
		for range n {
			r.Events = append(r.Events, &mvccpb.Event{Kv: &mvccpb.KeyValue{Key: []byte("a")}})
		}
		return r
	}
	for name, test := range map[string]struct {
		responses []*pb.WatchResponse
		timeout   time.Duration
		want      string
	}{
		"complete":  {[]*pb.WatchResponse{events(1), events(2)}, time.Minute, ""},
		"missed":    {[]*pb.WatchResponse{events(2)}, 50 * time.Millisecond, "events, want 3"},
		"duplicate": {[]*pb.WatchResponse{events(4)}, time.Minute, "received 4 events, want 3"},
		"canceled":  {[]*pb.WatchResponse{events(1), {Canceled: true}}, time.Minute, "canceled the watch"},
	} {
		t.Run(name, func(t *testing.T) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			s := grpc.NewServer()
			pb.RegisterWatchServer(s, scriptedWatch{responses: test.responses})
			go s.Serve(l)
			defer s.Stop()
			conn, err := (&cluster.Member{Port: l.Addr().(*net.TCPAddr).Port}).Dial("")
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			w, err := cluster.OpenWatch(t.Context(), conn, cluster.AllKeys())
			if err != nil {
				t.Fatal(err)
			}
			go w.Read()
			r := &loadRun{serverBench: &serverBench{runner: &runner{}}, Cluster: &cluster.Cluster{}}
			drain := func(int64) error { return cluster.AwaitEvents(3, test.timeout, w) }
			err = r.throughput(t.Context(), closedLoop{drain: drain})
			if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
				t.Errorf("got %v, want %q", err, test.want)
			}
		})
	}
}

func TestResolveCommit(t *testing.T) {
	dir := t.TempDir()
	git := func(args ...string) string {
		out, err := runIn(t.Context(), dir, append([]string{"git", "-c", "user.name=a",
			"-c", "user.email=a@example.com", "-c", "commit.gpgsign=false"}, args...)...)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	expect := func(rev, want string) {
		t.Helper()
		if got, err := resolveCommit(t.Context(), dir, rev); err != nil || got != git("rev-parse", "--short", want) {
			t.Errorf("%q: got %s, %v, want %s", rev, got, err, want)
		}
	}
	git("init")
	git("commit", "--allow-empty", "-m", "first")
	git("commit", "--allow-empty", "-m", "second")
	expect("", "HEAD~1")
	expect("HEAD", "HEAD")
	if err := os.WriteFile(filepath.Join(dir, "new.go"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	expect("", "HEAD")
	if _, err := committedCode(t.Context(), dir); err == nil {
		t.Error("the reference accepts uncommitted code")
	}
	if err := os.Rename(filepath.Join(dir, "new.go"), filepath.Join(dir, "new.md")); err != nil {
		t.Fatal(err)
	}
	if _, err := committedCode(t.Context(), dir); err != nil {
		t.Errorf("the reference rejects an uncommitted page: %v", err)
	}
}
