package conformance

import (
	"context"
	"errors"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/rights"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

var updateRights = os.Getenv("UPDATE_RIGHTS") != ""

// TestRights: the permission table that Balsa's own tests use matches the real etcd.
func TestRights(t *testing.T) {
	c := startWithUsers(t, "rights-etcd", etcdProgram(), "--unsafe-no-fsync", "--log-level=panic")
	got, err := rights.Try(t.Context(), c.members[0].conn)
	if err != nil {
		t.Fatal(err)
	}
	if updateRights {
		const table = "../../internal/dev/testkit/rights/table.txt"
		if err := os.WriteFile(table, []byte(rights.Write(got)), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if wrong := rights.Differences(got); len(wrong) > 0 {
		t.Errorf("etcd does otherwise than the table says:\n%s", strings.Join(wrong, "\n"))
	}
}

// startWithUsers starts one member with cheap password hashing, for a test that enables authentication.
func startWithUsers(t *testing.T, name string, server ...string) *cluster {
	c := startSingle(t, name, append(server, "--bcrypt-cost=4")...)
	t.Cleanup(c.processes[0].Kill)
	return c
}

// TestUsersWithEtcdctl: etcdctl prints the same for user and role commands, and for commands run as a user.
func TestUsersWithEtcdctl(t *testing.T) {
	etcd := startWithUsers(t, "users-etcd", etcdProgram(), "--unsafe-no-fsync", "--log-level=panic")
	balsa := startWithUsers(t, "users-balsa", balsaServer()...)
	for _, s := range readScripts(t, "testdata/users.txt") {
		for _, c := range s.commands {
			want := etcdctl(t, "3.7", etcd.endpoints(), c.stdin, c.args...).masked(etcd.endpoints())
			got := etcdctl(t, "3.7", balsa.endpoints(), c.stdin, c.args...).masked(balsa.endpoints())
			if leases := regexp.MustCompile(`[0-9a-f]{16}|"ID" : \d+`); leases.ReplaceAllString(want.String(), "ID") !=
				leases.ReplaceAllString(got.String(), "ID") {
				t.Errorf("etcdctl %q < %q\n--- from etcd:\n%s\n--- from Balsa:\n%s", c.args, c.stdin, want, got)
			}
		}
	}
}

// TestClientOfUser: an etcd client with a name and a password keeps working while authentication is enabled, and while
// permissions and passwords change. Its watch has no gap, and it keeps its lease.
func TestClientOfUser(t *testing.T) {
	c := startWithUsers(t, "users-client", balsaServer()...)
	open := func(user string) *clientv3.Client {
		client, err := clientv3.New(clientv3.Config{
			Endpoints: []string{c.members[0].endpoint}, Username: user, Password: user, DialTimeout: waitTimeout,
			Logger: zap.NewNop(),
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { client.Close() })
		return client
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*waitTimeout)
	defer cancel()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ann := open("ann") // this user does not exist yet
	must(ann.Put(ctx, "k", "0"))
	session, err := concurrency.NewSession(ann, concurrency.WithTTL(5))
	if err != nil {
		t.Fatal(err)
	}
	defer session.Close()
	watch := ann.Watch(ctx, "k")

	root := open("root")
	for _, user := range []string{"root", "ann"} {
		must(root.UserAdd(ctx, user, user))
		must(root.RoleAdd(ctx, user))
		must(root.UserGrantRole(ctx, user, user))
	}
	must(root.RoleGrantPermission(ctx, "ann", "k", "l", clientv3.PermissionType(clientv3.PermReadWrite)))
	must(root.AuthEnable(ctx))

	writes := 0
	write := func(client *clientv3.Client) {
		t.Helper()
		writes++
		must(client.Put(ctx, "k", strconv.Itoa(writes)))
	}
	write(ann)
	write(root)
	must(root.RoleGrantPermission(ctx, "ann", "x", "", clientv3.PermissionType(clientv3.PermRead)))
	write(ann)
	must(root.UserChangePassword(ctx, "ann", "ann"))
	write(ann)
	if _, err := ann.Put(ctx, "x", ""); !errors.Is(err, rpctypes.ErrPermissionDenied) {
		t.Errorf("a write without the right to it: %v", err)
	}
	seen := 0
	for seen < writes {
		r, ok := <-watch
		if !ok || r.Err() != nil {
			t.Fatalf("the watch has ended after %d of %d writes: %v", seen, writes, r.Err())
		}
		for _, e := range r.Events {
			if string(e.Kv.Value) == "0" {
				continue // the client restarts the watch from its original revision
			}
			if seen++; string(e.Kv.Value) != strconv.Itoa(seen) {
				t.Fatalf("event %d is of write %s", seen, e.Kv.Value)
			}
		}
	}
	select {
	case <-session.Done():
		t.Error("the lease has ended")
	case <-time.After(7 * time.Second):
	}
	must(ann.Put(ctx, "k", "last", clientv3.WithLease(session.Lease())))
}
