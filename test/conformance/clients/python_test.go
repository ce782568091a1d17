package clients

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
)

// python runs a function of python/clients_test.py. Debian's packages work only with Debian's own Python.
func python(t *testing.T, function string, args ...string) {
	t.Helper()
	require(t, "python3-etcd3 and python3-etcd3gw", "/usr/bin/python3", "-c", "import etcd3, etcd3gw")
	run(t, append([]string{"/usr/bin/python3", "python/clients_test.py", function}, args...)...)
}

func TestClientsPython(t *testing.T) {
	onBoth(t, func(t *testing.T, c *proctest.Cluster) { python(t, "grpc_and_json", startOne(t, c, nil).Client) })
}

func TestClientsPythonWithExpiredToken(t *testing.T) {
	withShortTokens(t, func(t *testing.T, address, pki string) { python(t, "expired_token", address, pki) })
}

func TestClientsPythonWithPings(t *testing.T) {
	onBoth(t, func(t *testing.T, c *proctest.Cluster) {
		pki := testcerts.NewPKI(t, "server", "client")
		python(t, "frequent_pings", startOne(t, c, pki).Client, pki.Dir)
	})
}
