package etcddata

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// readUsers reads the users and roles of an etcd. It returns nil if there are none.
func readUsers(tx *bbolt.Tx) (*auth.State, error) {
	p := auth.Parts{Revision: 1}
	if b := tx.Bucket([]byte(bucketAuth)); b != nil {
		enabled := b.Get([]byte(authEnabled))
		p.Enabled = len(enabled) == 1 && enabled[0] == 1
		if revision := b.Get([]byte(authRevision)); len(revision) == 8 {
			p.Revision = max(1, binary.BigEndian.Uint64(revision))
		}
	}
	err := forEach(tx, bucketRoles, func(b []byte) error {
		var r authpb.Role
		if err := proto.Unmarshal(b, &r); err != nil {
			return fmt.Errorf("a role: %w", err)
		}
		p.Roles = append(p.Roles, auth.Role{Name: string(r.Name), Permissions: permissions(r.KeyPermission)})
		return nil
	})
	if err != nil {
		return nil, err
	}
	err = forEach(tx, bucketUsers, func(b []byte) error {
		var u authpb.User
		if err := proto.Unmarshal(b, &u); err != nil {
			return fmt.Errorf("a user: %w", err)
		}
		// etcd does not record when the password was set. So all tokens from before the copy become invalid.
		p.Users = append(p.Users, auth.User{
			Name: string(u.Name), Hash: u.Password, NoPassword: u.Options.GetNoPassword(), Roles: u.Roles,
			Since: p.Revision,
		})
		return nil
	})
	if err != nil || !p.Enabled && len(p.Users)+len(p.Roles) == 0 {
		return nil, err
	}
	return auth.Restore(p)
}

// forEach calls visit with each value of a bucket, if the bucket exists.
func forEach(tx *bbolt.Tx, bucket string, visit func([]byte) error) error {
	b := tx.Bucket([]byte(bucket))
	if b == nil {
		return nil
	}
	return b.ForEach(func(_, value []byte) error { return visit(value) })
}

// permissions drops permissions without keys, which early versions of etcd accepted, and which allow nothing.
func permissions(all []*authpb.Permission) (valid []auth.Permission) {
	for _, p := range all {
		if p := permission(p); p.Valid() {
			valid = append(valid, p)
		}
	}
	return valid
}

func permission(p *authpb.Permission) auth.Permission {
	return auth.Permission{
		Key: string(p.GetKey()), RangeEnd: string(p.GetRangeEnd()), Access: auth.Access(p.GetPermType()),
	}
}

func (w *encoder) putAuth() {
	a := w.history.Auth
	if a == nil {
		return
	}
	enabled := []byte{0}
	if a.Enabled() {
		enabled[0] = 1
	}
	w.put([]byte(authEnabled), enabled)
	w.put([]byte(authRevision), binary.BigEndian.AppendUint64(nil, a.Revision()))
}

func (w *encoder) putUsers() {
	if w.history.Auth == nil {
		return
	}
	for _, u := range w.history.Auth.Users() {
		w.putMessage(u.Name, &authpb.User{
			Name: []byte(u.Name), Password: u.Hash, Roles: u.Roles,
			Options: &authpb.UserAddOptions{NoPassword: u.NoPassword},
		})
	}
}

func (w *encoder) putRoles() {
	if w.history.Auth == nil {
		return
	}
	for _, r := range w.history.Auth.Roles() {
		role := authpb.Role{Name: []byte(r.Name)}
		for _, p := range r.Permissions {
			role.KeyPermission = append(role.KeyPermission, &authpb.Permission{
				PermType: authpb.Permission_Type(p.Access), Key: []byte(p.Key), RangeEnd: []byte(p.RangeEnd),
			})
		}
		w.putMessage(r.Name, &role)
	}
}

func (w *encoder) putMessage(key string, m proto.Message) {
	value, err := proto.Marshal(m)
	w.err = cmp.Or(w.err, err)
	w.put([]byte(key), value)
}

// errPassword is returned for a log of etcd 3.4 that has a new password in it.
var errPassword = errors.New("the WAL has a password written by an etcd before 3.5: start and stop that etcd once, " +
	"so that it applies the WAL to its db, or save a snapshot from it")

// authChange returns a request's change to users and roles, or nil if it is not an auth request.
func authChange(q *pb.InternalRaftRequest, loggedHash func(_, _ string) ([]byte, error)) (*auth.Change, error) {
	switch {
	case q.AuthEnable != nil:
		return &auth.Change{Op: auth.Enable}, nil
	case q.AuthDisable != nil:
		return &auth.Change{Op: auth.Disable}, nil
	case q.AuthUserAdd != nil:
		r := q.AuthUserAdd
		hash, err := loggedHash(r.Password, r.HashedPassword)
		if r.Options.GetNoPassword() {
			hash, err = nil, nil
		}
		return &auth.Change{Op: auth.UserAdd, User: r.Name, Hash: hash, NoPassword: r.Options.GetNoPassword()}, err
	case q.AuthUserChangePassword != nil:
		r := q.AuthUserChangePassword
		hash, err := loggedHash(r.Password, r.HashedPassword)
		return &auth.Change{Op: auth.UserChangePassword, User: r.Name, Hash: hash}, err
	case q.AuthUserDelete != nil:
		return &auth.Change{Op: auth.UserDelete, User: q.AuthUserDelete.Name}, nil
	case q.AuthUserGrantRole != nil:
		r := q.AuthUserGrantRole
		return &auth.Change{Op: auth.UserGrantRole, User: r.User, Role: r.Role}, nil
	case q.AuthUserRevokeRole != nil:
		r := q.AuthUserRevokeRole
		return &auth.Change{Op: auth.UserRevokeRole, User: r.Name, Role: r.Role}, nil
	case q.AuthRoleAdd != nil:
		return &auth.Change{Op: auth.RoleAdd, Role: q.AuthRoleAdd.Name}, nil
	case q.AuthRoleDelete != nil:
		return &auth.Change{Op: auth.RoleDelete, Role: q.AuthRoleDelete.Role}, nil
	case q.AuthRoleGrantPermission != nil:
		r := q.AuthRoleGrantPermission
		return &auth.Change{Op: auth.RoleGrantPermission, Role: r.Name, Permission: permission(r.Perm)}, nil
	case q.AuthRoleRevokePermission != nil:
		r := q.AuthRoleRevokePermission
		return &auth.Change{Op: auth.RoleRevokePermission, Role: r.Role,
			Permission: auth.Permission{Key: string(r.Key), RangeEnd: string(r.RangeEnd)}}, nil
	}
	return nil, nil
}

func (r *Replay) loggedHash(password, hashed string) ([]byte, error) {
	if password == "" || hashed != "" {
		return base64.StdEncoding.DecodeString(hashed)
	}
	if r.HashPassword == nil {
		return nil, errPassword
	}
	return r.HashPassword(password)
}

// setCaller sets the user who made a request. It returns false if etcd rejected the request because users or roles had
// changed since the user authenticated. The store ignores changes to other users, so it cannot detect this.
func (r *Replay) setCaller(c *kv.Command, header *pb.RequestHeader) bool {
	a := r.store.Auth()
	if !a.Enabled() || c.Compact != nil {
		return true
	}
	if c.LeaseGrant != nil || c.LeaseRevoke != nil && len(r.store.LeaseKeys(c.LeaseRevoke.ID)) == 0 {
		// etcd applies these for anyone, but the store rejects them without a user.
		c.Caller = &auth.Caller{User: auth.Root, Revision: a.Revision()}
		return true
	}
	c.Caller = &auth.Caller{User: header.GetUsername(), Revision: a.Revision()}
	if header.GetAuthRevision() >= a.Revision() || c.Auth != nil {
		return true
	}
	return c.LeaseRevoke != nil && a.MayAdminister(*c.Caller) == nil
}
