package instance

import (
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
)

const noSuchUser = "etcdserver: user name not found"

// ownMethodsWithLogin returns the methods that etcd lacks, and that need a login.
func ownMethodsWithLogin() (names []string) {
	for name, m := range rpcinfo.Methods {
		if strings.HasPrefix(name, "/balsa.") && m.Permission != rpcinfo.Anyone {
			names = append(names, name)
		}
	}
	return names
}

// expectOnlyHealthChecks checks what a client gets whose certificate names no user.
func (c caller) expectOnlyHealthChecks() {
	c.t.Helper()
	c.mustCall("Status", "")
	c.mustCall("MemberList", "")
	c.mustCall("Alarm", "")
	c.expectNoSuchUser("LeaseGrant", "LeaseRevoke")
	for _, name := range ownMethodsWithLogin() {
		if got := c.firstError(name, false, true); got != noSuchUser {
			c.t.Errorf("%s: got %q, want %q", name, got, noSuchUser)
		}
	}
}

func (c caller) expectNoSuchUser(leaseMethods ...string) {
	c.t.Helper()
	for _, method := range leaseMethods {
		if got := c.firstError("/etcdserverpb.Lease/"+method, false, true); got != noSuchUser {
			c.t.Errorf("%s: got %q, want %q", method, got, noSuchUser)
		}
	}
}

func (c caller) expectDiagnosis() {
	c.t.Helper()
	for _, name := range []string{
		"/balsa.Diagnosis/Diagnose", "/balsa.Diagnosis/Survey", "/balsa.History/Get", "/balsa.usage.Usage/Members",
		"/balsa.Revisions/Times",
	} {
		if got := c.firstError(name, false, true); got != "" {
			c.t.Errorf("%s: %s", name, got)
		}
	}
}

// TestCertificateOfNoUser: any trusted certificate may check the cluster's health. All else needs a user.
func TestCertificateOfNoUser(t *testing.T) { simulate(t, testCertificateOfNoUser) }

func testCertificateOfNoUser(t *testing.T) {
	s := start(t, func(c *Config) { c.ClientCertAuth = true })
	c, root, _ := s.withUsers(t)
	s.withCertificate(t, "somebody").expectOnlyHealthChecks()

	ann := s.withCertificate(t, "ann")
	ann.expectDiagnosis()
	c.mustCall("UserDelete", `name:"ann"`, "token", root)
	ann.expectOnlyHealthChecks()
	ann.expectNoSuchUser("LeaseKeepAlive", "LeaseTimeToLive", "LeaseLeases")
}

// TestCertificateOfNoUserAtADegradedMember: only the proxy knows that the user has been deleted.
func TestCertificateOfNoUserAtADegradedMember(t *testing.T) {
	simulate(t, testCertificateOfNoUserAtADegradedMember)
}

func testCertificateOfNoUserAtADegradedMember(t *testing.T) {
	c := newProxyCluster(t, func(c *Config) { c.ClientCertAuth = true })
	_, root, _ := c.origin.withUsers(t)
	defer c.origin.stallWALSyncs(t)()
	c.origin.forwardTo(t, c.proxy)

	ann := c.origin.withCertificate(t, "ann")
	ann.expectDiagnosis()
	c.mustCall("UserDelete", `name:"ann"`, "token", root)
	if _, exists := c.origin.Store.Auth().User("ann"); !exists {
		t.Fatal("the degraded member has applied the deletion, so the test proves nothing")
	}
	ann.expectOnlyHealthChecks()
}
