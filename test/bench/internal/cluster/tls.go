package cluster

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/balsa-raft/balsa/certs"
)

// Certificates are a CA and one certificate, which all members and clients share. A nil value means no TLS.
type Certificates struct {
	Files  certs.Config
	config *tls.Config // of clients
}

// NewCertificates writes the files to dir.
func NewCertificates(dir string) (*Certificates, error) {
	const valid = 7 * 24 * time.Hour
	ca, err := certs.NewCA("bench", valid)
	if err != nil {
		return nil, err
	}
	pair, err := ca.Issue(certs.Request{CommonName: "member", Hosts: []string{"127.0.0.1"}, Valid: valid})
	if err != nil {
		return nil, err
	}
	own, err := tls.X509KeyPair(pair.Cert, pair.Key)
	if err != nil {
		return nil, err
	}
	at := func(name string) string { return filepath.Join(dir, name) }
	c := &Certificates{
		Files:  certs.Config{CA: at("ca.crt"), Cert: at("member.crt"), Key: at("member.key")},
		config: &tls.Config{Certificates: []tls.Certificate{own}, RootCAs: x509.NewCertPool()},
	}
	c.config.RootCAs.AppendCertsFromPEM(ca.Cert)
	return c, errors.Join(os.WriteFile(c.Files.CA, ca.Cert, 0o600), os.WriteFile(c.Files.Cert, pair.Cert, 0o600),
		os.WriteFile(c.Files.Key, pair.Key, 0o600))
}

// flags enable mTLS for clients and peers, in etcd and in Balsa.
func (c *Certificates) flags() []string {
	if c == nil {
		return nil
	}
	f := c.Files
	return []string{
		"--client-cert-auth", "--trusted-ca-file", f.CA, "--cert-file", f.Cert, "--key-file", f.Key,
		"--peer-client-cert-auth", "--peer-trusted-ca-file", f.CA, "--peer-cert-file", f.Cert, "--peer-key-file", f.Key,
	}
}

func (c *Certificates) client() credentials.TransportCredentials {
	if c == nil {
		return insecure.NewCredentials()
	}
	return credentials.NewTLS(c.config)
}

// Token authenticates each request of a connection.
type Token string

func (t Token) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"token": string(t)}, nil
}

func (Token) RequireTransportSecurity() bool { return false }

// enableAuth enables authentication, and returns the tokens of root and of an ordinary user. The loads run as that
// user, because root's requests skip the check of key ranges.
func enableAuth(ctx context.Context, conn *grpc.ClientConn) (root, user Token, err error) {
	const password = "bench"
	auth := pb.NewAuthClient(conn)
	check := func(_ any, e error) { err = errors.Join(err, e) }
	for _, name := range []string{"root", "user"} {
		check(auth.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: name}))
		check(auth.UserAdd(ctx, &pb.AuthUserAddRequest{Name: name, Password: password}))
		check(auth.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: name, Role: name}))
	}
	check(auth.RoleGrantPermission(ctx, &pb.AuthRoleGrantPermissionRequest{Name: "user",
		Perm: &authpb.Permission{PermType: authpb.Permission_READWRITE, Key: []byte("/"), RangeEnd: []byte("z")}}))
	check(auth.AuthEnable(ctx, &pb.AuthEnableRequest{}))
	login := func(name string) Token {
		r, e := auth.Authenticate(ctx, &pb.AuthenticateRequest{Name: name, Password: password})
		check(r, e)
		return Token(r.GetToken())
	}
	root, user = login("root"), login("user")
	return root, user, err
}
