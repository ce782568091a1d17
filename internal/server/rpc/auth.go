package rpc

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/crypto/bcrypt"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/dial"
	"github.com/balsa-raft/balsa/internal/server/member"
	"github.com/balsa-raft/balsa/internal/server/member/membership"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/member/reads"
	"github.com/balsa-raft/balsa/internal/server/member/writes"
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// AuthService is etcdserverpb.Auth: users, roles and logins. rpcinfo.Methods has the permissions of its methods.
type AuthService struct {
	pb.UnimplementedAuthServer
	config    *member.Config
	node      part.Node
	store     part.Store
	view      *part.View
	tokens    *authn.Tokens
	passwords *authn.Passwords
	reads     *reads.Barrier
	writes    *writes.Proposer
	members   *membership.Manager
}

// NewAuthService returns the service of a member.
func NewAuthService(m *member.Member) *AuthService {
	return &AuthService{
		config: &m.Config, store: m.Store, view: m.View, tokens: m.Tokens, passwords: m.Passwords, reads: m.Reads,
		writes: m.Writes, node: m.Node, members: m.Membership,
	}
}

func (s *AuthService) header() *pb.ResponseHeader {
	revision, _ := s.store.Revision()
	return s.view.FillHeader(&pb.ResponseHeader{}, revision)
}

// latestState returns the users and roles, including all changes that were acknowledged before the call.
func (s *AuthService) latestState(ctx context.Context) (*auth.State, error) {
	if err := s.reads.AwaitReadable(ctx, false); err != nil {
		return nil, err
	}
	return s.store.Auth(), nil
}

func (s *AuthService) AuthStatus(ctx context.Context, _ *pb.AuthStatusRequest) (*pb.AuthStatusResponse, error) {
	a, err := s.latestState(ctx)
	if err != nil {
		return nil, err
	}
	// With these, the doctor tells two clusters with equal IDs apart at a URL that does not get its login.
	grpc.SetHeader(ctx, metadata.MD{dial.MetadataIncarnations: incarnations(s.node.Status())})
	return &pb.AuthStatusResponse{Header: s.header(), Enabled: a.Enabled(), AuthRevision: a.Revision()}, nil
}

func (s *AuthService) AuthEnable(ctx context.Context, r *pb.AuthEnableRequest) (*pb.AuthEnableResponse, error) {
	enable := auth.Change{Op: auth.Enable}
	enables, err := s.wouldChange(ctx, &enable)
	if enables {
		s.members.AwaitPeerKeys(ctx) // or the peer port would stay open, and the first tokens would end with the pins
		err = s.checkRootPassword(ctx)
	}
	if err != nil {
		return nil, err
	}
	if err := s.ensureTokenKey(ctx); err != nil {
		return nil, err
	}
	header, err := s.change(ctx, r, enable)
	return &pb.AuthEnableResponse{Header: header}, err
}

// checkRootPassword rejects a root with an empty password, as etcd and older releases stored it. That root could not
// log in at this member, and anyone could log in as root at a member of an older release.
func (s *AuthService) checkRootPassword(ctx context.Context) error {
	root, _ := s.store.Auth().User(auth.Root)
	if root.NoPassword || len(root.Hash) == 0 && s.config.ClientCertAuth {
		return nil
	}
	isEmpty, err := s.passwords.IsEmptyHash(ctx, root.Hash)
	if isEmpty {
		return errEmptyRootPassword
	}
	return etcdapi.ClientError(err)
}

// These requests are rejected before they are proposed. In package auth, the check would make members of different
// releases apply the same entry differently.
var (
	errEmptyPassword = status.Error(codes.InvalidArgument, "balsa: the password is empty: set one, or add the user "+
		"with --no-password if it authenticates only with a certificate")
	errEmptyRootPassword = status.Error(codes.FailedPrecondition,
		`balsa: the password of root is empty: set one with "balsa user passwd root", and enable authentication again`)
)

func (s *AuthService) AuthDisable(ctx context.Context, r *pb.AuthDisableRequest) (*pb.AuthDisableResponse, error) {
	header, err := s.change(ctx, r, auth.Change{Op: auth.Disable})
	return &pb.AuthDisableResponse{Header: header}, err
}

// change replicates a change and returns the response header.
func (s *AuthService) change(ctx context.Context, r proto.Message, c auth.Change) (*pb.ResponseHeader, error) {
	if changes, err := s.wouldChange(ctx, &c); err != nil || !changes {
		return s.header(), err
	}
	if _, err := s.writes.Propose(ctx, r, kv.Command{Auth: &c}); err != nil {
		return nil, err
	}
	return s.header(), nil
}

// wouldChange validates a change, and reports whether it modifies anything. A no-op is not proposed, so it needs no
// feature level.
func (s *AuthService) wouldChange(ctx context.Context, c *auth.Change) (bool, error) {
	a, err := s.latestState(ctx)
	if err != nil {
		return false, err
	}
	next, err := a.Change(c)
	return err == nil && next != a, etcdapi.ClientError(err)
}

// ensureTokenKey sets auth.State.TokenKey, unless it exists. Without a new one, the simple tokens from before
// authentication was disabled could become valid again.
func (s *AuthService) ensureTokenKey(ctx context.Context) error {
	if a := s.store.Auth(); len(a.TokenKey()) > 0 || !s.tokens.Signer.UsesClusterKey() {
		return nil
	}
	key := make([]byte, tokenKeyBytes)
	rand.Read(key) // never fails
	_, err := s.change(ctx, &pb.AuthEnableRequest{}, auth.Change{Op: auth.SetTokenKey, Key: key})
	return err
}

// tokenKeyBytes equals the size of the HMAC that the key is used for.
const tokenKeyBytes = 32

// Authenticate returns a token for a name and a password.
func (s *AuthService) Authenticate(ctx context.Context, r *pb.AuthenticateRequest) (*pb.AuthenticateResponse, error) {
	a, err := s.latestState(ctx)
	if err != nil {
		return nil, err
	}
	if !a.Enabled() {
		return nil, rpctypes.ErrGRPCAuthNotEnabled
	}
	user, _ := a.User(r.Name)
	if user.NoPassword {
		return nil, etcdapi.ErrPasswordForNone
	}
	if err := s.passwords.Check(ctx, r.Name, user.Hash, r.Password); err != nil {
		if errors.Is(err, auth.ErrAuthFailed) {
			s.passwords.Failed.Log(s.config.Logger, rpcinfo.ClientAddress(ctx), user, r.Password == "")
		}
		return nil, etcdapi.ClientError(err)
	}
	// If the password was changed while it was checked, the token is invalid.
	token, err := s.tokens.Issue(ctx, a, r.Name)
	if err != nil {
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	return &pb.AuthenticateResponse{Header: s.header(), Token: token}, nil
}

func (s *AuthService) UserAdd(ctx context.Context, r *pb.AuthUserAddRequest) (*pb.AuthUserAddResponse, error) {
	c := auth.Change{Op: auth.UserAdd, User: r.Name, NoPassword: r.Options.GetNoPassword()}
	//mutant:later password-hashed-before-the-validation
	if err := c.Check(); err != nil { // validate first, because hashing is slow
		return nil, etcdapi.ClientError(err)
	}
	if !c.NoPassword && !s.meansOnlyCertificate(r.Password, r.HashedPassword) {
		var err error
		if c.Hash, err = s.hash(ctx, r.Password, r.HashedPassword); err != nil {
			return nil, err
		}
	}
	header, err := s.change(ctx, r, c)
	return &pb.AuthUserAddResponse{Header: header}, err
}

// meansOnlyCertificate reports whether a request without a password is for a user that has only a certificate. Some
// clients of etcd have no option NoPassword. Such a user gets no hash, so that no password logs in until one is set.
func (s *AuthService) meansOnlyCertificate(password, hashed string) bool {
	return password == "" && hashed == "" && s.config.ClientCertAuth
}

// hash returns the hash of a new password or, without a password, the hash that the client sent.
func (s *AuthService) hash(ctx context.Context, password, hashed string) ([]byte, error) {
	if password == "" && hashed != "" {
		hash, err := base64.StdEncoding.DecodeString(hashed)
		if _, bad := bcrypt.Cost(hash); err != nil || bad != nil {
			return nil, status.Error(codes.InvalidArgument, "balsa: hashedPassword is not a bcrypt hash")
		}
		isEmpty, err := s.passwords.IsEmptyHash(ctx, hash)
		if isEmpty {
			return nil, errEmptyPassword
		}
		return hash, etcdapi.ClientError(err)
	}
	if authn.IsEmptyPassword(password) {
		return nil, errEmptyPassword
	}
	hash, err := s.passwords.Hash(ctx, password)
	if err == bcrypt.ErrPasswordTooLong {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	return hash, etcdapi.ClientError(err)
}

func (s *AuthService) UserChangePassword(
	ctx context.Context, r *pb.AuthUserChangePasswordRequest,
) (*pb.AuthUserChangePasswordResponse, error) {
	a, err := s.latestState(ctx)
	if err != nil {
		return nil, err
	}
	c := auth.Change{Op: auth.UserChangePassword, User: r.Name}
	user, _ := a.User(r.Name)
	staysWithoutPassword := user.NoPassword && r.Password == "" && r.HashedPassword == ""
	// A password that works is not removed: an unset variable would lock its user out.
	if !staysWithoutPassword && s.meansOnlyCertificate(r.Password, r.HashedPassword) {
		if staysWithoutPassword, err = s.passwords.IsEmptyHash(ctx, user.Hash); err != nil {
			return nil, etcdapi.ClientError(err)
		}
	}
	if !staysWithoutPassword {
		if c.Hash, err = s.hash(ctx, r.Password, r.HashedPassword); err != nil {
			return nil, err
		}
	}
	header, err := s.change(ctx, r, c)
	return &pb.AuthUserChangePasswordResponse{Header: header}, err
}

func (s *AuthService) UserGet(ctx context.Context, r *pb.AuthUserGetRequest) (*pb.AuthUserGetResponse, error) {
	a, err := s.latestState(ctx)
	if err != nil {
		return nil, err
	}
	user, ok := a.User(r.Name)
	if !ok {
		return nil, rpctypes.ErrGRPCUserNotFound
	}
	return &pb.AuthUserGetResponse{Header: s.header(), Roles: user.Roles}, nil
}

// authEntryBytes is the memory overhead per user, role or permission in a list, excluding the copied bytes.
const authEntryBytes = 128

func (s *AuthService) UserList(ctx context.Context, _ *pb.AuthUserListRequest) (*pb.AuthUserListResponse, error) {
	a, err := s.latestState(ctx)
	if err != nil {
		return nil, err
	}
	response := &pb.AuthUserListResponse{Header: s.header()}
	users := a.Users()
	if err := budget.Of(ctx).Take(int64(len(users)) * authEntryBytes); err != nil {
		return nil, err
	}
	for _, user := range users {
		response.Users = append(response.Users, user.Name)
	}
	return response, nil
}

func (s *AuthService) UserDelete(ctx context.Context, r *pb.AuthUserDeleteRequest) (*pb.AuthUserDeleteResponse, error) {
	header, err := s.change(ctx, r, auth.Change{Op: auth.UserDelete, User: r.Name})
	return &pb.AuthUserDeleteResponse{Header: header}, err
}

func (s *AuthService) UserGrantRole(
	ctx context.Context, r *pb.AuthUserGrantRoleRequest,
) (*pb.AuthUserGrantRoleResponse, error) {
	header, err := s.change(ctx, r, auth.Change{Op: auth.UserGrantRole, User: r.User, Role: r.Role})
	return &pb.AuthUserGrantRoleResponse{Header: header}, err
}

func (s *AuthService) UserRevokeRole(
	ctx context.Context, r *pb.AuthUserRevokeRoleRequest,
) (*pb.AuthUserRevokeRoleResponse, error) {
	header, err := s.change(ctx, r, auth.Change{Op: auth.UserRevokeRole, User: r.Name, Role: r.Role})
	return &pb.AuthUserRevokeRoleResponse{Header: header}, err
}

func (s *AuthService) RoleAdd(ctx context.Context, r *pb.AuthRoleAddRequest) (*pb.AuthRoleAddResponse, error) {
	header, err := s.change(ctx, r, auth.Change{Op: auth.RoleAdd, Role: r.Name})
	return &pb.AuthRoleAddResponse{Header: header}, err
}

func (s *AuthService) RoleGet(ctx context.Context, r *pb.AuthRoleGetRequest) (*pb.AuthRoleGetResponse, error) {
	a, err := s.latestState(ctx)
	if err != nil {
		return nil, err
	}
	role, ok := a.Role(r.Role)
	if !ok {
		return nil, rpctypes.ErrGRPCRoleNotFound
	}
	response := &pb.AuthRoleGetResponse{Header: s.header()}
	if role.Name == auth.Root { // root may do everything, regardless of its grants
		response.Perm = []*authpb.Permission{{PermType: authpb.READWRITE, RangeEnd: []byte{0}}}
		return response, nil
	}
	for _, p := range role.Permissions {
		if err := budget.Of(ctx).Await(ctx, int64(authEntryBytes+len(p.Key)+len(p.RangeEnd))); err != nil {
			return nil, err
		}
		response.Perm = append(response.Perm, &authpb.Permission{
			PermType: authpb.Permission_Type(p.Access), Key: []byte(p.Key), RangeEnd: []byte(p.RangeEnd),
		})
	}
	return response, nil
}

func (s *AuthService) RoleList(ctx context.Context, _ *pb.AuthRoleListRequest) (*pb.AuthRoleListResponse, error) {
	a, err := s.latestState(ctx)
	if err != nil {
		return nil, err
	}
	response := &pb.AuthRoleListResponse{Header: s.header()}
	roles := a.Roles()
	if err := budget.Of(ctx).Take(int64(len(roles)) * authEntryBytes); err != nil {
		return nil, err
	}
	for _, role := range roles {
		response.Roles = append(response.Roles, role.Name)
	}
	return response, nil
}

func (s *AuthService) RoleDelete(ctx context.Context, r *pb.AuthRoleDeleteRequest) (*pb.AuthRoleDeleteResponse, error) {
	header, err := s.change(ctx, r, auth.Change{Op: auth.RoleDelete, Role: r.Role})
	return &pb.AuthRoleDeleteResponse{Header: header}, err
}

func (s *AuthService) RoleGrantPermission(
	ctx context.Context, r *pb.AuthRoleGrantPermissionRequest,
) (*pb.AuthRoleGrantPermissionResponse, error) {
	if r.Perm == nil {
		return nil, rpctypes.ErrGRPCPermissionNotGiven
	}
	p := auth.Permission{
		Key: string(r.Perm.Key), RangeEnd: string(r.Perm.RangeEnd), Access: auth.Access(r.Perm.PermType),
	}
	header, err := s.change(ctx, r, auth.Change{Op: auth.RoleGrantPermission, Role: r.Name, Permission: p})
	return &pb.AuthRoleGrantPermissionResponse{Header: header}, err
}

func (s *AuthService) RoleRevokePermission(
	ctx context.Context, r *pb.AuthRoleRevokePermissionRequest,
) (*pb.AuthRoleRevokePermissionResponse, error) {
	p := auth.Permission{Key: string(r.Key), RangeEnd: string(r.RangeEnd)}
	header, err := s.change(ctx, r, auth.Change{Op: auth.RoleRevokePermission, Role: r.Role, Permission: p})
	return &pb.AuthRoleRevokePermissionResponse{Header: header}, err
}
