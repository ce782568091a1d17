package users

import (
	"context"
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/lazyregexp"
	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

var trailingBlankLines = lazyregexp.New(`[\r\n][\s\p{Zs}]*$`)

// passwordIn returns the password in the text of a password file. Spaces on its own line are part of it.
func passwordIn(text string) string { return trailingBlankLines().ReplaceAllString(text, "") }

// setPassword creates the user if it does not exist. text is that of its password file, or empty.
func (x applier) setPassword(ctx context.Context, name, text string, exists bool) error {
	password := passwordIn(text)
	if exists {
		if keeps, err := x.keepsPassword(ctx, name, text); keeps || err != nil {
			return err
		}
	}
	if password != text {
		cli.Warnf(x.app.Stderr, "the password file of user %s ends in blank lines, which are not part of "+
			"the password. Remove them, also where clients read the password.", name)
	}
	if password != strings.TrimSpace(password) {
		cli.Warnf(x.app.Stderr, "the password of user %s starts or ends with white space. If that is not "+
			"intended, remove it from the password file, and apply again.", name)
	}
	if !exists {
		options := &authpb.UserAddOptions{NoPassword: password == ""}
		return mutate(ctx, x.app, x.client, pb.AuthClient.UserAdd,
			&pb.AuthUserAddRequest{Name: name, Password: password, Options: options},
			fmt.Sprintf("User %s created", name))
	}
	return mutate(ctx, x.app, x.client, pb.AuthClient.UserChangePassword,
		&pb.AuthUserChangePasswordRequest{Name: name, Password: password},
		fmt.Sprintf("Password of user %s updated", name))
}

// keepsPassword reports whether an existing user's password is to stay. Setting it again would invalidate its tokens.
func (x applier) keepsPassword(ctx context.Context, name, text string) (bool, error) {
	if text == "" {
		return true, nil
	}
	if has, err := x.hasPassword(ctx, name, passwordIn(text)); has || err != nil || passwordIn(text) == text {
		return has, err
	}
	// Releases up to 0.5.0 included the blank lines. A change would lock out the clients that send them.
	has, err := x.hasPassword(ctx, name, text)
	if has {
		cli.Warnf(x.app.Stderr, "the password of user %s includes the blank lines at the end of its file, "+
			"and is unchanged. To change it, remove them from the file, and update the user's clients.", name)
	}
	return has, err
}

// hasPassword is false while authentication is disabled, because the server checks no password then.
func (x applier) hasPassword(ctx context.Context, name, password string) (bool, error) {
	_, err := query(ctx, x.client, pb.AuthClient.Authenticate, &pb.AuthenticateRequest{Name: name, Password: password})
	if client.FailedWith(err, rpctypes.ErrGRPCAuthFailed, rpctypes.ErrGRPCAuthNotEnabled) {
		return false, nil
	}
	return err == nil, err
}
