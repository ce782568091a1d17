package migrate

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/server/start/migration/precheck"
)

// probeGatewayOf probes a server with TLS that has one response to all requests.
func probeGatewayOf(t *testing.T, status int, body string) (open precheck.OpenCalls) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost || r.Header["Accept"] != nil || r.Header["Authorization"] != nil {
			t.Errorf("Patroni does not send %s with %v", r.Method, r.Header)
		}
		if status == 0 {
			panic(http.ErrAbortHandler)
		}
		w.WriteHeader(status)
		io.WriteString(w, body)
	}))
	defer server.Close()
	c := &client.Client{}
	cmd := &cobra.Command{RunE: func(*cobra.Command, []string) error {
		probeGateway(t.Context(), c, server.URL, &open)
		return nil
	}}
	client.AddFlags(cli.New("test"), cmd, c)
	cmd.SetArgs([]string{"--endpoints", server.URL, "--insecure-skip-tls-verify", "--user=root:secret",
		"--dial-timeout=1m", "--command-timeout=1m"})
	if err := cmd.Execute(); err != nil {
		t.Fatal(err)
	}
	return open
}

func TestGatewayURL(t *testing.T) {
	for want, m := range map[string]precheck.Member{
		"":            {Endpoint: "a:1", ClientURLs: []string{"http://a:1"}},
		"https://a:1": {Endpoint: "https://a:1", ClientURLs: []string{"https://b:2"}},
		"https://b:2": {Endpoint: "a:1", ClientURLs: []string{"http://a:1", "https://b:2/"}},
	} {
		if got, hasTLS := gatewayURL(m); got != want || hasTLS != (want != "") {
			t.Errorf("%+v: got %q, %v", m, got, hasTLS)
		}
	}
}

func TestGatewayIsClosedOnlyIfItSaysSo(t *testing.T) {
	const served, untested, closed = "etcd serves", "etcd may serve", ""
	for _, test := range []struct {
		status     int
		body, want string
	}{
		{200, `{"header":{},"members":[]}`, served},
		{200, `{"result":{"header":{}}}`, served},
		{400, `{"code":3,"message":"etcdserver: user name is empty"}`, closed},
		{200, `{"error":{"code":2,"message":"auth: user name is empty"}}`, closed},
		{404, "404 page not found", closed},
		{400, "CommonName of client sending a request against gateway will be ignored", untested},
		{200, `{"error":{"code":14,"message":"etcdserver: no leader"}}`, untested},
		{0, "", untested},
	} {
		open := probeGatewayOf(t, test.status, test.body)
		r := precheck.Run(precheck.Cluster{OpenCalls: open}, nil)
		got := fmt.Sprint(r.Blockers)
		if test.want == closed && len(r.Blockers) > 0 ||
			test.want != closed && !(strings.Contains(got, test.want) && strings.Contains(got, "Patroni")) {
			t.Errorf("%d %s: got %s, want %q", test.status, test.body, got, test.want)
		}
		if test.want != closed && !strings.Contains(got, "LeaseKeepAlive") {
			t.Errorf("%d %s: got %+v", test.status, test.body, open)
		}
	}
}
