// Record has etcd's own package make random changes of users and roles, asks it who may do what, and prints its
// decisions. TestAsEtcd compares them. It needs etcd's server, so it runs in a module of its own:
//
//	cd $(mktemp -d) && cp .../auth/testdata/record.go . && go mod init record
//	go get go.etcd.io/etcd/server/v3@v3.7.3 && go mod tidy && go run . > .../auth/testdata/etcd.txt
package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/auth"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.uber.org/zap"
)

// texts are the messages that clients receive.
var texts = map[error]error{
	auth.ErrRootUserNotExist: rpctypes.ErrRootUserNotExist, auth.ErrRootRoleNotExist: rpctypes.ErrRootRoleNotExist,
	auth.ErrUserAlreadyExist: rpctypes.ErrUserAlreadyExist, auth.ErrUserEmpty: rpctypes.ErrUserEmpty,
	auth.ErrUserNotFound: rpctypes.ErrUserNotFound, auth.ErrRoleAlreadyExist: rpctypes.ErrRoleAlreadyExist,
	auth.ErrRoleNotFound: rpctypes.ErrRoleNotFound, auth.ErrRoleEmpty: rpctypes.ErrRoleEmpty,
	auth.ErrPermissionDenied: rpctypes.ErrPermissionDenied, auth.ErrRoleNotGranted: rpctypes.ErrRoleNotGranted,
	auth.ErrPermissionNotGranted: rpctypes.ErrPermissionNotGranted,
	auth.ErrInvalidAuthMgmt:      rpctypes.ErrInvalidAuthMgmt, auth.ErrAuthOldRevision: rpctypes.ErrAuthOldRevision,
}

func text(err error) string {
	if err == nil {
		return ""
	}
	return texts[err].Error()
}

// change is a change as package auth has it: its numbers are those of auth.Op.
type change struct {
	op                   int
	user, role, key, end string
	access               int
}

func (c *change) apply(s auth.AuthStore) (err error) {
	switch c.op {
	case 1:
		return s.AuthEnable()
	case 2:
		s.AuthDisable()
	case 3:
		_, err = s.UserAdd(&pb.AuthUserAddRequest{Name: c.user, Options: &authpb.UserAddOptions{NoPassword: true}})
	case 4:
		_, err = s.UserDelete(&pb.AuthUserDeleteRequest{Name: c.user})
	case 5:
		_, err = s.UserChangePassword(&pb.AuthUserChangePasswordRequest{Name: c.user})
	case 6:
		_, err = s.UserGrantRole(&pb.AuthUserGrantRoleRequest{User: c.user, Role: c.role})
	case 7:
		_, err = s.UserRevokeRole(&pb.AuthUserRevokeRoleRequest{Name: c.user, Role: c.role})
	case 8:
		_, err = s.RoleAdd(&pb.AuthRoleAddRequest{Name: c.role})
	case 9:
		_, err = s.RoleDelete(&pb.AuthRoleDeleteRequest{Role: c.role})
	case 10:
		_, err = s.RoleGrantPermission(&pb.AuthRoleGrantPermissionRequest{Name: c.role, Perm: &authpb.Permission{
			PermType: authpb.Permission_Type(c.access), Key: []byte(c.key), RangeEnd: []byte(c.end)}})
	case 11:
		_, err = s.RoleRevokePermission(&pb.AuthRoleRevokePermissionRequest{
			Role: c.role, Key: []byte(c.key), RangeEnd: []byte(c.end)})
	}
	return err
}

// first makes the questions worth asking.
var first = []change{
	{op: 3, user: "root"}, {op: 6, user: "root", role: "root"}, {op: 3, user: "ann"}, {op: 8, role: "r"},
	{op: 8, role: "s"}, {op: 6, user: "ann", role: "r"}, {op: 6, user: "ann", role: "s"}, {op: 1},
	{op: 10, role: "r", key: "a", end: "ca", access: 2}, {op: 10, role: "s", key: "ca", end: "\x00"},
}

func main() {
	dir, err := os.MkdirTemp("", "record")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	for seed := range uint64(8) {
		fmt.Println("new")
		record(rand.New(rand.NewPCG(seed, 1)), filepath.Join(dir, fmt.Sprint(seed)))
	}
}

func record(r *rand.Rand, path string) {
	lg := zap.NewNop()
	b := backend.NewDefaultBackend(lg, path)
	tokens, err := auth.NewTokenProvider(lg, "simple", func(uint64) <-chan struct{} { return nil }, time.Minute)
	if err != nil {
		panic(err)
	}
	s := auth.NewAuthStore(lg, schema.NewAuthBackend(lg, b), tokens, 4)
	pick := func(of ...string) string { return of[r.IntN(len(of))] }
	key := func() string { return pick("", "\x00", "a", "a\x00", "b", "c", "ca", "d", "e", "\xfe") }
	for step := range 90 {
		c := change{op: 1 + r.IntN(24), user: pick("ann", "ann", "bob", "root", ""), role: pick("r", "s", "t", "")}
		switch {
		case c.op > 14: // permissions matter the most
			c.op = 10
		case c.op > 11:
			c.op = 1
		}
		if c.op >= 10 {
			c.key, c.end, c.access = key(), key(), r.IntN(3)
		}
		if step < len(first) {
			c = first[step]
		}
		err := c.apply(s)
		fmt.Printf("change %d %q %q %q %q %d: %d %q\n",
			c.op, c.user, c.role, c.key, c.end, c.access, s.Revision(), text(err))
		for range 2 {
			user, key, end := pick("ann", "ann", "ann", "bob", "root"), key(), key()
			if key == "" || end != "" && end != "\x00" && end <= key {
				continue // such a range has no keys, and etcd's response no meaning
			}
			by := &auth.AuthInfo{Username: user, Revision: s.Revision()}
			fmt.Printf("may %q %q %q: %q %q %q\n", user, key, end,
				text(s.IsRangePermitted(by, []byte(key), []byte(end))),
				text(s.IsDeleteRangePermitted(by, []byte(key), []byte(end))), text(s.IsAdminPermitted(by)))
		}
	}
}
