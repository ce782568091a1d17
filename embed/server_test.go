package embed

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/archive/archiveurl"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	"github.com/balsa-raft/balsa/vfs"
)

// resources returns the process's goroutines with their stacks, and on Linux its open files and sockets.
func resources() map[string]string {
	all, stacks := map[string]string{}, make([]byte, 4<<20)
	for stack := range strings.SplitSeq(string(stacks[:runtime.Stack(stacks, true)]), "\n\n") {
		name, _, _ := strings.Cut(stack, " [")
		all[name] = stack
	}
	descriptors, _ := filepath.Glob("/proc/self/fd/*")
	for _, d := range descriptors {
		if target, err := os.Readlink(d); err == nil {
			all[target] = d
		}
	}
	return all
}

// checkLeaks fails a test, which must not be parallel, if it leaves a resource. added returns its current ones.
func checkLeaks(t *testing.T) (added func() map[string]string) {
	before, gcPercent := resources(), debug.SetGCPercent(-1) // finalizers would close leaked descriptors
	added = func() map[string]string {
		now := resources()
		maps.DeleteFunc(now, func(name, _ string) bool { return before[name] != "" })
		return now
	}
	t.Cleanup(func() {
		defer debug.SetGCPercent(gcPercent)
		for pause := time.Millisecond; len(added()) > 0; pause *= 2 {
			if pause > timeout/4 {
				t.Fatal("leaked:", added())
			}
			time.Sleep(pause)
		}
	})
	return added
}

func TestWithoutPorts(t *testing.T) {
	added, c := checkLeaks(t), single(t)
	m := run(t, c)[0]
	m.put("key")
	for name := range added() {
		if strings.HasPrefix(name, "socket:") {
			t.Error("the member has opened a socket")
		}
	}
	noError(t, errors.Join(m.Close(), m.Close(), <-m.Err()))
	if _, err := m.Dial(bounded(t), ""); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Dial after Close: %v", err)
	}
	run(t, c)[0].mustHave("key")
}

// TestThreeMembersWithTLSAndBackups loses all data directories, and restores them from the archive.
func TestThreeMembersWithTLSAndBackups(t *testing.T) {
	checkLeaks(t)
	pki, archive := testcerts.NewPKI(t), t.TempDir()
	host, _, _ := net.SplitHostPort(loopback.Address(t))
	pki.Issue("member", host)
	settings := []string{"backup-url=" + archive, "backup-auto-restore=true"}
	for _, side := range []string{"", "peer-"} {
		settings = append(settings, side+"cert-file="+pki.Path("member.crt"), side+"key-file="+pki.Path("member.key"),
			side+"trusted-ca-file="+pki.Path("ca.crt"))
	}
	configs := three(t, "https", settings...)
	members := run(t, configs...)
	members[0].put("key")
	a, err := archiveurl.Open(archive, archiveurl.Options{})
	noError(t, err)
	proctest.Await(t, "the key in the archive", func() bool {
		revision, _ := a.Objects().RevisionMax(t.Context())
		return revision > 1
	})
	for i, m := range members {
		noError(t, errors.Join(m.Close(), os.RemoveAll(configs[i].Settings["data-dir"])))
	}
	for _, m := range run(t, configs...) {
		m.mustHave("key")
	}
}

func TestCloseWhileWaiting(t *testing.T) {
	checkLeaks(t)
	for _, settings := range [][]string{
		nil, {"initial-cluster-state=existing"}, {"backup-url=" + t.TempDir(), "backup-auto-restore=true"},
	} {
		m := start(t, three(t, "http", settings...)[0])
		m.conn.Connect()
		noError(t, m.Close())
		select {
		case <-m.Ready():
			t.Errorf("%q: ready without a quorum", settings)
		default:
		}
	}
}

func TestFailedStart(t *testing.T) {
	checkLeaks(t)
	c := single(t, "listen-client-urls=http://127.0.0.1:0")
	taken := run(t, c)[0].ClientURLs()[0]
	waiting := three(t, "http", "backup-url="+t.TempDir(), "backup-auto-restore=true")[0]
	for _, test := range []struct {
		config Config
		want   error
		advice string
	}{
		{c, vfs.ErrLocked, "stop the Balsa process"},
		{single(t, "listen-peer-urls="+taken), syscall.EADDRINUSE, "choose another port"},
		{with(waiting, "listen-client-urls="+taken), syscall.EADDRINUSE, "choose another port"},
	} {
		_, err := Start(bounded(t), test.config)
		if !errors.Is(err, test.want) || !strings.Contains(err.Error(), test.advice) {
			t.Errorf("got %v, want %v and %q", err, test.want, test.advice)
		}
	}
}

// TestClientsSurviveAReplacement takes the data directory from a running member, which then restarts by itself.
func TestClientsSurviveAReplacement(t *testing.T) {
	t.Parallel()
	configs := three(t, "http", "auto-replace=true")
	configs[2] = withServices(configs[2], caller)
	register, restarted := configs[2].ServiceRegister, make(chan struct{}, 1)
	var hasRun atomic.Bool
	configs[2].ServiceRegister = func(g *grpc.Server) {
		register(g)
		if hasRun.Swap(false) {
			restarted <- struct{}{}
		}
	}
	members := run(t, configs...)
	m, remote := members[2], members[2].overNetwork()
	m.put("key")
	hasRun.Store(true)
	noError(t, os.Rename(configs[2].Settings["data-dir"], filepath.Join(t.TempDir(), "lost")))
	members[0].put("later")
	select {
	case <-restarted:
	case err := <-m.Err():
		t.Fatal(err)
	case <-time.After(timeout):
		t.Fatal("no restart")
	}
	m.mustHave("key")
	remote.mustHave("later")
	expect(t, "anonymous")(ask(bounded(t), remote.conn, ""))
	expect(t, "anonymous")(get(nil, m.ClientURLs()[0]+"/app/"))
	proctest.Await(t, "a leader in the status", func() bool { return m.Status().Leader != 0 })
}

func TestErrorsThatNeedAnOperator(t *testing.T) {
	t.Parallel()
	configs := three(t, "http")
	members := run(t, configs...)
	members[0].put("key")
	remove := &pb.MemberRemoveRequest{ID: members[2].mustHave("key")}
	proctest.Await(t, "the removal", func() bool {
		_, err := pb.NewClusterClient(members[0].conn).MemberRemove(bounded(t), remove)
		return err == nil || strings.Contains(err.Error(), "member not found")
	})
	err := members[2].failure()
	if !errors.Is(err, balsa.ErrRemoved) || !strings.Contains(err.Error(), "--join") || members[2].Close() != err {
		t.Errorf("after a removal: %v", err)
	}

	if !strings.Contains(err.Error(), "Config.JoinUser") {
		t.Errorf("the advice names only variables, which an embedded server ignores: %v", err)
	}

	noError(t, members[1].Close())
	_, err = Start(bounded(t), with(configs[1], "listen-peer-urls=", "initial-cluster="))
	if !strings.Contains(fmt.Sprint(err), "this cluster has other members") {
		t.Errorf("without a peer port: %v", err)
	}
	s, err := Start(bounded(t), with(configs[1], "data-dir="+t.TempDir()))
	if err == nil {
		defer s.Close()
		err = member{Server: s}.failure()
	}
	if !errors.Is(err, balsa.ErrDataDirLost) || !strings.Contains(err.Error(), "--auto-replace") {
		t.Errorf("with an empty directory: %v", err)
	}
}
