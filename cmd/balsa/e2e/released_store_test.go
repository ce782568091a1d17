package e2e

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/root"
	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/store/disk"
	"github.com/balsa-raft/balsa/internal/store/kv"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// storedServer is "balsa server" as the only member of a cluster, in this process. Its store is Pebble.
type storedServer struct {
	t      *testing.T
	client string
	conn   *grpc.ClientConn
	token  string // root's, if authentication is enabled
	stop   func()
}

func startStored(t *testing.T, dir string, flags ...string) *storedServer {
	t.Helper()
	client, peer, log := loopback.Address(t), "http://"+loopback.Address(t), &proctest.Buffer{}
	a := clitest.NewApp(nil)
	a.Stderr = log
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan int)
	go func() {
		args := []string{"server", "--data-dir", dir, "--listen-client-urls", "http://" + client,
			"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--bcrypt-cost", "4"}
		ended <- root.Run(ctx, a, append(args, flags...))
	}()
	s := &storedServer{t: t, client: client, conn: dialProcess(t, serverAt(client))}
	s.stop = sync.OnceFunc(func() {
		s.conn.Close()
		cancel()
		if code := <-ended; code != cli.ExitOK {
			t.Errorf("the server exits with %d:\n%s", code, log)
		}
	})
	t.Cleanup(s.stop)
	await(t, "the server to be ready", func() bool { return strings.Contains(log.String(), "ready to serve client") })
	s.token, _ = s.login("root") // which fails if authentication is disabled
	return s
}

func (s *storedServer) login(user string) (token string, err error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), clitest.Timeout)
	defer cancel()
	r, err := pb.NewAuthClient(s.conn).Authenticate(ctx, &pb.AuthenticateRequest{Name: user, Password: user + "-pw"},
		grpc.WaitForReady(true))
	return r.GetToken(), err
}

// callStored makes a call that must succeed.
func callStored[Q, A any](s *storedServer, method func(context.Context, Q, ...grpc.CallOption) (A, error), r Q) A {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), clitest.Timeout)
	defer cancel()
	if s.token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "token", s.token)
	}
	response, err := method(ctx, r)
	if err != nil {
		s.t.Fatalf("%T %v: %v", r, r, err)
	}
	return response
}

// do runs client commands that must succeed.
func (s *storedServer) do(commands ...string) {
	s.t.Helper()
	for _, command := range commands {
		args := append(strings.Fields(command), "--endpoints", s.client)
		if s.token != "" {
			args = append(args, "--user", "root:root-pw")
		}
		if got := try(s.t, "", args...); got.code != cli.ExitOK {
			s.t.Fatalf("%s: %+v", command, got)
		}
	}
}

// storedCompaction is the revision at which the recorded stores are compacted.
const storedCompaction = 3

// content returns what a backup holds, too: all revisions, leases, users and roles.
func (s *storedServer) content() string {
	s.t.Helper()
	var out strings.Builder
	hash := callStored(s, pb.NewMaintenanceClient(s.conn).HashKV, &pb.HashKVRequest{})
	fmt.Fprintf(&out, "hash %d compacted %d\n", hash.Hash, hash.CompactRevision)
	for revision := int64(storedCompaction); revision <= hash.Header.Revision; revision++ {
		fmt.Fprintf(&out, "revision %d\n", revision)
		all := &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Revision: revision}
		for _, k := range callStored(s, pb.NewKVClient(s.conn).Range, all).Kvs {
			fmt.Fprintf(&out, "  %s=%q created %d modified %d version %d lease %x\n",
				k.Key, k.Value, k.CreateRevision, k.ModRevision, k.Version, k.Lease)
		}
	}
	var lines []string
	leases, auth := pb.NewLeaseClient(s.conn), pb.NewAuthClient(s.conn)
	for _, l := range callStored(s, leases.LeaseLeases, &pb.LeaseLeasesRequest{}).Leases {
		r := callStored(s, leases.LeaseTimeToLive, &pb.LeaseTimeToLiveRequest{ID: l.ID, Keys: true})
		lines = append(lines, fmt.Sprintf("lease %x ttl %d keys %s", l.ID, r.GrantedTTL, r.Keys))
	}
	status := callStored(s, auth.AuthStatus, &pb.AuthStatusRequest{})
	lines = append(lines, fmt.Sprintf("auth %v revision %d", status.Enabled, status.AuthRevision))
	for _, user := range callStored(s, auth.UserList, &pb.AuthUserListRequest{}).Users {
		_, err := s.login(user)
		lines = append(lines, fmt.Sprintf("user %s roles %v password %v", user,
			callStored(s, auth.UserGet, &pb.AuthUserGetRequest{Name: user}).Roles, err == nil))
	}
	for _, role := range callStored(s, auth.RoleList, &pb.AuthRoleListRequest{}).Roles {
		lines = append(lines, "role "+role)
		for _, p := range callStored(s, auth.RoleGet, &pb.AuthRoleGetRequest{Role: role}).Perm {
			lines = append(lines, fmt.Sprintf("role %s %v %q %q", role, p.PermType, p.Key, p.RangeEnd))
		}
	}
	slices.Sort(lines)
	return out.String() + strings.Join(lines, "\n") + "\n"
}

func (s *storedServer) alarms() (text string) {
	s.t.Helper()
	for _, a := range callStored(s, pb.NewMaintenanceClient(s.conn).Alarm, &pb.AlarmRequest{}).Alarms {
		text += fmt.Sprintf("alarm %v of %x\n", a.Alarm, a.MemberID)
	}
	return text
}

// compactLog stops the server and compacts its log, which a server does only after 64 MiB.
func (s *storedServer) compactLog(dir string) {
	t := s.t
	t.Helper()
	header := callStored(s, pb.NewKVClient(s.conn).Range, &pb.RangeRequest{Key: []byte("k")}).Header
	s.stop()
	d, err := disk.Open(disk.Options{Dir: filepath.Join(dir, "store"), CacheBytes: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	store, err := kv.Open(d, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	node, err := balsa.Open(t.Context(), balsa.Config{Dir: dir, ID: balsa.NodeID(header.MemberId),
		Join: header.ClusterId, Listen: "127.0.0.1:0", LogTailBytes: 1, Logger: slog.New(slog.DiscardHandler)}, store)
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	if _, err := node.Read(t.Context(), balsa.Linearizable); err != nil {
		t.Fatal(err)
	}
	if _, err := node.Compact(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// recordStore records a data directory as a crash leaves it, with a snapshot and the log after it. With all, it has
// leases, users and alarms on both sides of the snapshot. Otherwise it has only keys, and so is at feature level 1.
func recordStore(t *testing.T, name string, all bool) {
	dir := filepath.Join(t.TempDir(), "data")
	s := startStored(t, dir)
	alarm := func(member uint64) {
		callStored(s, pb.NewMaintenanceClient(s.conn).Alarm,
			&pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: member, Alarm: pb.AlarmType_NOSPACE})
	}
	write := func(half string, lease int64) {
		s.do("put a "+half, "put b "+half, "put gone "+half, "del gone")
		if !all {
			return
		}
		for id := lease; id < lease+3; id++ {
			callStored(s, pb.NewLeaseClient(s.conn).LeaseGrant, &pb.LeaseGrantRequest{ID: id, TTL: 3600 + id})
		}
		s.do(fmt.Sprintf("put leased/%s v --lease %x", half, lease),
			fmt.Sprintf("put revoked/%s v --lease %x", half, lease+1), fmt.Sprintf("lease revoke %x", lease+1),
			"user add "+half+":"+half+"-pw", "role add "+half, "user grant-role "+half+" "+half,
			"role grant-permission "+half+" readwrite --prefix "+half+"/", "role grant-permission "+half+" read a",
			"user add gone --no-password", "user delete gone")
		alarm(uint64(lease))
		s.do("alarm disarm")
	}
	write("first", 0x10)
	s.do(fmt.Sprint("compact ", storedCompaction))
	if all {
		s.do("user add root:root-pw", "role add root", "user grant-role root root", "user add cert --no-password",
			"auth enable")
		s.token, _ = s.login("root")
	}
	s.compactLog(dir)
	s = startStored(t, dir)
	write("second", 0x20)
	file := filepath.Join(t.TempDir(), "backup.db")
	s.do("snapshot save " + file)
	if all {
		alarm(0x30)
	}
	released.Record(t, name+".txt", s.content()+s.alarms())
	released.RecordFolder(t, name, dir)
	released.RecordFolder(t, name+"-backup", filepath.Dir(file))
}

// TestReleasedStore: a server finds everything in the data directories of each release that has the Pebble store, and
// in clusters that are restored from such a directory or from a backup. It takes writes, and has them after a restart.
func TestReleasedStore(t *testing.T) {
	long.Test(t)
	if released.Recording() != "" {
		recordStore(t, "store", true)
		recordStore(t, "store-keys", false)
		return
	}
	t.Parallel()
	for _, r := range released.Since(t, "0.2.0") {
		for _, name := range []string{"store", "store-keys"} {
			want := r.Text(t, name+".txt")
			t.Run(r.Name+"/"+name, func(t *testing.T) {
				t.Parallel()
				expectStored(t, r.Folder(t, name), want)
			})
			for kind, source := range map[string]string{
				"directory": r.Folder(t, name), "backup": filepath.Join(r.Folder(t, name+"-backup"), "backup.db"),
			} {
				t.Run(r.Name+"/"+name+" restored from "+kind, func(t *testing.T) {
					t.Parallel()
					dir := filepath.Join(t.TempDir(), "data")
					got := try(t, "", "snapshot", "restore", source, "--data-dir", dir, "--bump-revision", "0",
						"--initial-advertise-peer-urls", "http://"+loopback.Address(t))
					if got.code != cli.ExitOK {
						t.Fatalf("restore: %+v", got)
					}
					withoutAlarms, _, _ := strings.Cut(want, "alarm ")
					expectStored(t, dir, withoutAlarms)
				})
			}
		}
	}
}

func expectStored(t *testing.T, dir, want string) {
	t.Helper()
	for range 2 {
		s := startStored(t, dir)
		if got := s.content() + s.alarms(); got != want {
			t.Fatalf("the server has\n%swant\n%s", got, want)
		}
		s.do("alarm disarm", "put since new")
		want = s.content()
		s.stop()
	}
}
