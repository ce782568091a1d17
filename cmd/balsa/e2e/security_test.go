package e2e

import (
	"context"
	"crypto/tls"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/dial"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// security turns on mutual TLS and authentication for all servers and commands of one test. Nil changes nothing.
type security struct {
	*testcerts.PKI
	hasPeerKeys bool // only passwords, and no TLS
}

const rootPassword = "s3cr3t"

var rootLogin = []string{"BALSA_USER=root", "BALSA_PASSWORD=" + rootPassword}

var securedTests sync.Map // from *testing.T to *security

// plainAndSecure runs a test twice, in parallel with other tests.
func plainAndSecure(t *testing.T, test func(*testing.T)) {
	t.Parallel()
	t.Run("plain", func(t *testing.T) {
		t.Parallel()
		test(t)
	})
	t.Run("secure", func(t *testing.T) {
		t.Parallel()
		secure(t)
		test(t)
	})
}

// inEverySecurity runs an operator's procedure without security, with mutual TLS and passwords, and with passwords
// alone. Only in the last case do the servers know root's password.
func inEverySecurity(t *testing.T, test func(*testing.T)) {
	plainAndSecure(t, test)
	withPasswords(t, test)
}

// withPasswords runs a test in parallel, with passwords and without TLS.
func withPasswords(t *testing.T, test func(*testing.T)) {
	t.Run("keys", func(t *testing.T) {
		t.Parallel()
		secure(t).hasPeerKeys = true
		test(t)
	})
}

// secure applies to what the test starts from now on. The certificate "laptop" names no user, so it needs a password.
func secure(t *testing.T) *security {
	s := &security{PKI: testcerts.NewPKI(t, "member", "root", "laptop")}
	securedTests.Store(t, s)
	return s
}

func securityOf(t *testing.T) *security {
	found, _ := securedTests.Load(t)
	s, _ := found.(*security)
	return s
}

// urls changes the scheme of all URLs.
func (s *security) urls(args ...string) []string {
	args = slices.Clone(args)
	for i := range args {
		if s != nil && !s.hasPeerKeys {
			args[i] = strings.ReplaceAll(args[i], "http://", "https://")
		}
	}
	return args
}

// containsURL is strings.Contains for a text with a URL, whose scheme depends on the test's security.
func containsURL(t *testing.T, output, text string) bool {
	return strings.Contains(output, securityOf(t).urls(text)[0])
}

// serverArgs puts the TLS flags first, so that a test can override them.
func (s *security) serverArgs(args []string) []string {
	if s == nil {
		return args
	}
	flags := []string{"--bcrypt-cost=4"}
	if s.hasPeerKeys {
		return slices.Insert(slices.Clone(args), 1, flags...)
	}
	for _, side := range []string{"--", "--peer-"} {
		flags = append(flags, side+"cert-file", s.Path("member.crt"), side+"key-file", s.Path("member.key"),
			side+"trusted-ca-file", s.Path("ca.crt"), side+"client-cert-auth")
	}
	return slices.Insert(s.urls(args...), 1, flags...)
}

// serverEnv has the login with which a server without a peer certificate joins.
func (s *security) serverEnv() []string {
	if s == nil || !s.hasPeerKeys {
		return nil
	}
	return rootLogin
}

// commandEnv authenticates a command as root: by password if it has --user, or else by certificate.
func (s *security) commandEnv(command string) []string {
	switch {
	case s == nil:
		return nil
	case strings.Contains(command, "--user"):
		return []string{"ETCDCTL_PASSWORD=" + rootPassword}
	case s.hasPeerKeys:
		return []string{"ETCDCTL_USER=root", "ETCDCTL_PASSWORD=" + rootPassword}
	case strings.Contains(command, "--cacert"):
		return nil
	}
	return []string{"ETCDCTL_CACERT=" + s.Path("ca.crt"), "ETCDCTL_CERT=" + s.Path("root.crt"),
		"ETCDCTL_KEY=" + s.Path("root.key")}
}

// loginFlags are those of an operator who logs in with a password.
func (s *security) loginFlags() []string {
	switch {
	case s == nil:
		return nil
	case s.hasPeerKeys:
		return []string{"--user", "root"}
	}
	return []string{"--cacert", s.Path("ca.crt"), "--cert", s.Path("laptop.crt"), "--key", s.Path("laptop.key"),
		"--user", "root"}
}

// clientTLS authenticates as root.
func (s *security) clientTLS() *tls.Config {
	if s == nil {
		return nil
	}
	files, err := certs.Load(certs.Config{CA: s.Path("ca.crt"), Cert: s.Path("root.crt"), Key: s.Path("root.key")})
	noError(s.T, err)
	return files.Dial("127.0.0.1")
}

func (s *security) credentials() credentials.TransportCredentials {
	if s == nil || s.hasPeerKeys {
		return insecure.NewCredentials()
	}
	return credentials.NewTLS(s.clientTLS())
}

// dialOptions authenticate as root.
func (s *security) dialOptions() (options []grpc.DialOption) {
	if s != nil && s.hasPeerKeys {
		options = (&dial.Login{User: "root", Password: rootPassword}).DialOptions()
	}
	return append(options, grpc.WithTransportCredentials(s.credentials()))
}

// enableAuth does nothing if the cluster of p has authentication on.
func (s *security) enableAuth(p *process) {
	if s == nil {
		return
	}
	conn := dialProcess(s.T, p)
	defer conn.Close()
	auth := pb.NewAuthClient(conn)
	await(s.T, "authentication to be on", func() bool {
		ctx, cancel := context.WithTimeout(s.T.Context(), 5*time.Second)
		defer cancel()
		if status, err := auth.AuthStatus(ctx, &pb.AuthStatusRequest{}); err != nil || status.Enabled {
			return err == nil || errors.Is(err, rpctypes.ErrGRPCNotSupportedForLearner) // a voter came first
		}
		// The next status shows whether these have succeeded.
		auth.UserAdd(ctx, &pb.AuthUserAddRequest{Name: "root", Password: rootPassword})
		auth.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"})
		auth.AuthEnable(ctx, &pb.AuthEnableRequest{})
		return false
	})
}
