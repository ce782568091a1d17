package clients

import (
	"fmt"
	"net/http"
	"os/exec"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
)

// haproxyConfig takes HTTP/1 and h2c, and sends the requests of all clients over the same connections.
//
// The buffer holds any response. HAProxy 2.6 closes a connection if gRPC's trailers find it full, also with etcd.
const haproxyConfig = `global
	nbthread 1
	maxconn 200
	tune.bufsize 2000000
	ssl-load-extra-del-ext
listen etcd
	mode http
	timeout connect 1m
	timeout client 5m
	timeout server 5m
	retries 0
	http-reuse always
	bind %s
	server member %s %s
`

const withTLS = "ssl ca-file ca.crt crt client.crt "

// startHAProxy returns its address, once the member's liveness probe passes through it.
func startHAProxy(t *testing.T, c *proctest.Cluster, pki *testcerts.PKI, member, options string) string {
	require(t, "haproxy", "haproxy", "-v")
	address := fmt.Sprintf("127.0.0.1:%d", c.Port(t))
	pki.Write("haproxy.cfg", fmt.Appendf(nil, haproxyConfig, address, member, options))
	proctest.Start(t, exec.Command("haproxy", "-db", "-C", pki.Dir, "-f", "haproxy.cfg"))
	proctest.Await(t, "/livez to pass behind HAProxy", func() bool {
		r, err := http.Get("http://" + address + "/livez")
		if err != nil {
			return false
		}
		defer r.Body.Close()
		return r.StatusCode == http.StatusOK
	})
	return address
}

func runAllClients(t *testing.T, address string) {
	node(t, "http2.js", "http://"+address)
	python(t, "grpc_and_json", address)
}

func TestClientsBehindHAProxy(t *testing.T) {
	t.Parallel()
	for name, protocols := range map[string]string{"h2": "h2", "both": "h2,http/1.1"} {
		t.Run(name, func(t *testing.T) {
			onBoth(t, func(t *testing.T, c *proctest.Cluster) {
				pki := testcerts.NewPKI(t, "server", "client")
				runAllClients(t, startHAProxy(t, c, pki, startOne(t, c, pki).Client, withTLS+"alpn "+protocols))
			})
		})
	}
}

// TestClientsBehindHAProxyWithoutTLS runs only Balsa: over h2c, etcd serves nothing but gRPC.
func TestClientsBehindHAProxyWithoutTLS(t *testing.T) {
	t.Parallel()
	c := proctest.NewCluster(t, t.TempDir(), proctest.Balsa(t), "server")
	runAllClients(t, startHAProxy(t, c, testcerts.NewPKI(t), startOne(t, c, nil).Client, "proto h2"))
}

func TestClientsBehindHAProxyAtHTTPPorts(t *testing.T) {
	onBoth(t, func(t *testing.T, c *proctest.Cluster) {
		pki := testcerts.NewPKI(t, "server", "client")
		web, metrics := fmt.Sprintf("127.0.0.1:%d", c.Port(t)), fmt.Sprintf("127.0.0.1:%d", c.Port(t))
		startOne(t, c, pki, "--listen-client-http-urls=https://"+web, "--listen-metrics-urls=https://"+metrics)
		startHAProxy(t, c, pki, web, withTLS+"alpn h2")
		startHAProxy(t, c, pki, metrics, withTLS+"alpn h2")
	})
}
