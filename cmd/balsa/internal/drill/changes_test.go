package drill

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// change is a kind of write that creates no revision. It follows a write of a key, its anchor, and has the negative of
// that one's number. A copy of the data has a deletion if it has the anchor, but not what was created before that.
type change string

const (
	userAdded    change = "the addition of a user"
	userDeleted  change = "the deletion of a user"
	leaseGranted change = "the grant of a lease"
	leaseRevoked change = "the revocation of a lease"
	authEnabled  change = "the start of authentication"
)

var changeKinds = []change{userAdded, userDeleted, leaseGranted, leaseRevoked}

const userPrefix = "user"

func isChange(w *write) bool { return w.change != "" }
func isKey(w *write) bool    { return w.change == "" }

// send makes the change to the user or the lease with a number.
func (c change) send(conn *grpc.ClientConn, subject int) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	users, leases, name := pb.NewAuthClient(conn), pb.NewLeaseClient(conn), fmt.Sprint(userPrefix, subject)
	switch c {
	case userAdded:
		options := &authpb.UserAddOptions{NoPassword: true}
		_, err = users.UserAdd(ctx, &pb.AuthUserAddRequest{Name: name, Options: options})
	case userDeleted:
		_, err = users.UserDelete(ctx, &pb.AuthUserDeleteRequest{Name: name})
	case leaseGranted:
		_, err = leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: int64(subject), TTL: int64(validity.Seconds())})
	case leaseRevoked:
		_, err = leases.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: int64(subject)})
	}
	return err
}

// prepareChange writes the anchor, and returns a function that makes the change.
func (d *drill) prepareChange(h *host, c change) (finish func()) {
	if d.connect(h) == nil {
		return func() {}
	}
	d.last++
	conn, subject := h.client.conn, d.last
	creation, isDeletion := map[change]change{userDeleted: userAdded, leaseRevoked: leaseGranted}[c]
	if isDeletion && creation.send(conn, subject) != nil {
		return func() {}
	}
	anchor := d.write(h)
	return func() {
		if anchor != nil && c.send(conn, subject) == nil {
			d.recordChange(anchor, c).subject = subject
		}
	}
}

func (d *drill) recordChange(anchor *write, c change) *write {
	w := *anchor
	w.id, w.parent, w.change, w.at = -anchor.id, 0, c, time.Now()
	d.logf("  %s acknowledges %s", w.host, &w)
	d.record(&w)
	return &w
}

func (d *drill) changeUsersAndLeases(h *host) {
	for range 2 {
		d.prepareChange(h, pick(d, changeKinds))()
	}
}

// subjects are the users and leases in a copy of the data.
type subjects struct {
	exists  map[int]bool
	hasAuth bool
}

func (s subjects) addUser(name string) {
	n, _ := strconv.Atoi(strings.TrimPrefix(name, userPrefix)) // root has no number
	s.exists[n] = true
}

func subjectsOfStore(store *kv.Store) subjects {
	s := subjects{map[int]bool{}, store.Auth().Enabled()}
	for _, u := range store.Auth().Users() {
		s.addUser(u.Name)
	}
	for _, l := range store.LeasesAfter(0, 1000) {
		s.exists[int(l.ID)] = true
	}
	return s
}

// readChanges adds a server's changes to its keys, and reports whether it has served the requests.
func (d *drill) readChanges(h *host, c contents) bool {
	if !slices.ContainsFunc(d.writes, isChange) {
		return true
	}
	ctx, cancel := context.WithTimeout(context.Background(), tick)
	defer cancel()
	conn := h.client.conn
	status, err1 := pb.NewAuthClient(conn).AuthStatus(ctx, &pb.AuthStatusRequest{})
	users, err2 := pb.NewAuthClient(conn).UserList(ctx, &pb.AuthUserListRequest{})
	leases, err3 := pb.NewLeaseClient(conn).LeaseLeases(ctx, &pb.LeaseLeasesRequest{})
	if err1 != nil || err2 != nil || err3 != nil {
		return false
	}
	s := subjects{map[int]bool{}, status.Enabled}
	for _, name := range users.Users {
		s.addUser(name)
	}
	for _, l := range leases.Leases {
		s.exists[int(l.ID)] = true
	}
	isOfOldLease := func(w *write) bool {
		return (w.change == leaseGranted || w.change == leaseRevoked) && w.cluster != leases.Header.ClusterId
	}
	if slices.ContainsFunc(d.writes, isOfOldLease) { // it may have ended, and then only a snapshot shows it
		store, err := d.snapshotOf(conn)
		if err != nil {
			return false
		}
		maps.Copy(s.exists, subjectsOfStore(store).exists)
		store.Close()
	}
	d.addChanges(c, s)
	return true
}

func (d *drill) snapshotOf(conn *grpc.ClientConn) (*kv.Store, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	stream, err := pb.NewMaintenanceClient(conn).Snapshot(ctx, &pb.SnapshotRequest{})
	var content []byte
	for err == nil {
		var part *pb.SnapshotResponse
		part, err = stream.Recv()
		content = append(content, part.GetBlob()...)
	}
	if err != io.EOF {
		return nil, err
	}
	path := d.newPath("snapshot")
	must(os.WriteFile(path, content, 0o600))
	defer os.Remove(path)
	store, _, err := backup.Read(path, backup.Options{})
	return store, err
}

func (l *ledger) addChanges(c contents, s subjects) {
	for _, w := range filter(l.writes, isChange) {
		has := s.exists[w.subject]
		switch w.change {
		case userDeleted, leaseRevoked:
			has = !has
		case authEnabled:
			has = s.hasAuth
		}
		if has {
			c[w.id] = c[-w.id]
		}
	}
}

// pruneUsers applies a policy that lists all users, each in a YAML document of its own. So it must delete none.
func (d *drill) pruneUsers(h *host) {
	if !d.isSound() {
		return
	}
	d.prepareChange(h, userAdded)()
	policy, path := "roles:\n  app: [{access: read, prefix: /app/}]\n", d.newPath("policy")+".yaml"
	for name := range strings.FieldsSeq(d.command("user", "list").stdout.String()) {
		role := "app"
		if name == "root" {
			role = name
		}
		policy += fmt.Sprintf("---\nusers:\n  %s: {roles: [%s]}\n", name, role)
	}
	must(os.WriteFile(path, []byte(policy), 0o600))
	d.succeeds("auth", "apply", "--prune", path)
}
