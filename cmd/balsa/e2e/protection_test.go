package e2e

import (
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
)

// TestProtectiveFlagTwice: the binary's parser reports the value that a repeated flag replaces.
func TestProtectiveFlagTwice(t *testing.T) {
	got := try(t, "", "config", "check", "--host-whitelist=a", "--host-whitelist=*")
	if got.code != cli.ExitInput || !strings.Contains(got.err, "a later --host-whitelist replaces it") {
		t.Errorf("%+v", got.err)
	}
}

// TestClientTLSIsInForce: these commands fail before they connect.
func TestClientTLSIsInForce(t *testing.T) {
	ca := testcerts.NewPKI(t).Path("ca.crt")
	for _, c := range []struct{ env, flag, want string }{
		{"BALSA_CA_CERT=" + ca, "--hex", "rename it to BALSA_CACERT"},
		{"ETCDCTL_CA_FILE=" + ca, "--hex", "rename it to ETCDCTL_CACERT"},
		{"A=b", "--cacert=", "--cacert is empty"},
		{"BALSA_CACERT=" + ca, "--endpoints=http://0.0.0.0:0", "write https://0.0.0.0:0"},
	} {
		got := tryWith(t, []string{c.env, "BALSA_ENDPOINTS=127.0.0.1:0"}, "", "get", "k", c.flag)
		if got.code != cli.ExitInput || !strings.Contains(got.err, c.want) {
			t.Errorf("%+v: %+v", c, got)
		}
	}
}
