package rpc

import (
	"context"
	"fmt"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/store/auth"
)

type storeWithUsers struct {
	part.Store
	users *auth.State
}

func (s storeWithUsers) Auth() *auth.State { return s.users }

// TestLoggedRequestHasNoSecret: a name that is no user's may be a password that was typed into the wrong field.
func TestLoggedRequestHasNoSecret(t *testing.T) {
	users, err := auth.New().Change(&auth.Change{Op: auth.UserAdd, User: "ann"})
	if err != nil {
		t.Fatal(err)
	}
	s := &Interceptor{store: storeWithUsers{users: users}}
	for _, name := range []string{"ann", "typed"} {
		for request, isChange := range map[any]bool{
			&pb.AuthenticateRequest{Name: name, Password: "secret"}:                                     false,
			&pb.AuthUserGetRequest{Name: name}:                                                          false,
			&pb.AuthUserAddRequest{Name: name, Password: "secret", HashedPassword: "secret"}:            true,
			&pb.AuthUserChangePasswordRequest{Name: name, Password: "secret", HashedPassword: "secret"}: true,
			&pb.AuthUserDeleteRequest{Name: name}:                                                       true,
			&pb.AuthUserGrantRoleRequest{User: name}:                                                    true,
			&pb.AuthUserRevokeRoleRequest{Name: name}:                                                   true,
		} {
			for result, mayBeApplied := range map[error]bool{
				nil: true, context.Canceled: true, context.DeadlineExceeded: true, rpctypes.ErrGRPCTimeout: true,
				rpctypes.ErrGRPCUserNotFound: false, rpctypes.ErrGRPCPermissionDenied: false,
			} {
				logged := fmt.Sprint(s.withoutSecrets(request, result))
				hasName := name == "ann" || isChange && mayBeApplied
				if strings.Contains(logged, "secret") || strings.Contains(logged, name) != hasName {
					t.Errorf("%T, after %v: %s", request, result, logged)
				}
			}
		}
	}
}
