package etcdtest

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

func connect(t testing.TB, endpoint string) *grpc.ClientConn {
	t.Helper()
	conn, err := grpc.NewClient("passthrough:///"+strings.TrimPrefix(endpoint, "http://"),
		grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// firstPut fails unless its put is the server's first.
func firstPut(t testing.TB, conn *grpc.ClientConn) {
	t.Helper()
	r, err := pb.NewKVClient(conn).Put(t.Context(), &pb.PutRequest{Key: []byte("k"), Value: []byte("v")})
	if err != nil || r.Header.Revision != 2 {
		t.Fatalf("put: %v, %v", r, err)
	}
}

func TestParallelServersAreIndependent(t *testing.T) {
	for range 8 {
		t.Run("", func(t *testing.T) {
			t.Parallel()
			endpoint := Start(t)
			conn := connect(t, endpoint)
			firstPut(t, conn)
			// Clients that call Sync switch to the advertised URL.
			list, err := pb.NewClusterClient(conn).MemberList(t.Context(), &pb.MemberListRequest{})
			if err != nil || len(list.Members) != 1 || !slices.Equal(list.Members[0].ClientURLs, []string{endpoint}) {
				t.Errorf("members: %v, %v", list, err)
			}
		})
	}
}

func TestSettings(t *testing.T) {
	client := pb.NewKVClient(connect(t, StartWith(t, map[string]string{"max-request-bytes": "100"})))
	_, err := client.Put(t.Context(), &pb.PutRequest{Key: []byte("k"), Value: make([]byte, 200)})
	if !strings.Contains(fmt.Sprint(err), "request is too large") {
		t.Errorf("a put above the limit: %v", err)
	}
	for name, want := range map[string]string{
		"max-txn-op": "did you mean max-txn-ops", "data-dir": "always temporary", "listen-client-urls": "is empty",
	} {
		s, err := Open(map[string]string{name: ""})
		if err == nil {
			s.Close()
		}
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("with %s: got %v, want %q", name, err, want)
		}
	}
}

func TestKeysAreInTheDiskStore(t *testing.T) {
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	Start(t)
	if manifests, _ := filepath.Glob(filepath.Join(temp, "*/member/store/*/MANIFEST-*")); len(manifests) == 0 {
		t.Error("there is no disk store")
	}
}

// "balsa server" does not bootstrap if default.etcd may have a restored snapshot. A test's own must not matter.
func TestWorkingDirectoryIsIgnored(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.Symlink("default.etcd", "default.etcd"); err != nil { // unreadable for root too
		t.Skip(err)
	}
	firstPut(t, connect(t, Start(t)))
}

// A server leaks no file, goroutine or listener, even if a client still has a watch. It does not use the working
// directory as its data directory.
func TestNothingLeaks(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("TMPDIR", dir)
	own := []string{"client-snapshot.tmp", "downgrade"}
	for _, name := range own {
		if err := os.WriteFile(name, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	before := runtime.NumGoroutine()
	server := &recorder{TB: t}
	endpoint := Start(server)
	conn := connect(t, endpoint)
	firstPut(t, conn)
	watch, err := pb.NewWatchClient(conn).Watch(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	snapshot, err := pb.NewMaintenanceClient(conn).Snapshot(t.Context(), &pb.SnapshotRequest{})
	for err == nil {
		_, err = snapshot.Recv()
	}
	if err != io.EOF {
		t.Errorf("snapshot: %v", err)
	}
	server.runCleanups()

	if _, err := watch.Recv(); err == nil {
		t.Error("the watch is still open")
	}
	conn.Close()
	if c, err := net.Dial("tcp", strings.TrimPrefix(endpoint, "http://")); err == nil {
		c.Close()
		t.Error("the listener is still open")
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) != len(own) {
		t.Errorf("files: %v, %v; want %v", files, err, own)
	}
	for deadline := time.Now().Add(time.Minute); runtime.NumGoroutine() > before; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			pprof.Lookup("goroutine").WriteTo(t.Output(), 1)
			t.Fatalf("%d goroutines, and %d before the start", runtime.NumGoroutine(), before)
		}
	}
}

func TestLogOnlyAfterFailure(t *testing.T) {
	for _, failed := range []bool{false, true} {
		r := &recorder{TB: t, failed: failed}
		Start(r)
		r.runCleanups()
		if failed && !strings.Contains(r.log, "serving client traffic") || !failed && r.log != "" {
			t.Errorf("failed is %v, and the output is %q", failed, r.log)
		}
	}
}

func TestLogIsBounded(t *testing.T) {
	var log logTail
	for i := range logLinesMax + 3 {
		fmt.Fprintln(&log, i)
	}
	if got := log.String(); !strings.HasPrefix(got, "(3 earlier lines omitted)\n3\n") {
		t.Errorf("got %q", got)
	}
}

// recorder is a fake test whose result, output and cleanup another test controls.
type recorder struct {
	testing.TB
	failed   bool
	log      string
	cleanups []func()
}

func (r *recorder) Failed() bool                    { return r.failed }
func (r *recorder) Logf(format string, args ...any) { r.log += fmt.Sprintf(format, args...) }
func (r *recorder) Cleanup(f func())                { r.cleanups = append(r.cleanups, f) }

func (r *recorder) runCleanups() {
	for _, f := range slices.Backward(r.cleanups) {
		f()
	}
}

// BenchmarkStart measures a start, one put and the stop.
func BenchmarkStart(b *testing.B) {
	b.ReportAllocs()
	for b.Loop() {
		r := &recorder{TB: b}
		firstPut(r, connect(r, Start(r)))
		r.runCleanups()
	}
}
