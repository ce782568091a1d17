package migrate

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/server/start/migration/precheck"
)

// gatewayProbes are requests to the JSON API that change nothing, each with the values of --auth-open-calls that its
// success shows to be open.
var gatewayProbes = []struct {
	path  string
	calls []string
}{
	{"/v3/cluster/member/list", []string{"MemberList"}},
	{"/v3/maintenance/status", []string{"Status"}},
	{"/v3/lease/timetolive", []string{"LeaseTimeToLive"}},
	// etcd has one rule for these. Their own probes would append to its log, or list every lease.
	{"/v3/lease/keepalive", []string{"LeaseKeepAlive", "AlarmList", "LeaseGrant", "LeaseLeases"}},
}

// gatewayURL returns a URL of the member with TLS, even if the check has reached it at another one. Without TLS, the
// JSON API has the rules of gRPC.
func gatewayURL(m precheck.Member) (_ string, hasTLS bool) {
	for _, url := range append([]string{m.Endpoint}, m.ClientURLs...) {
		if strings.HasPrefix(url, "https://") {
			return strings.TrimSuffix(url, "/"), true
		}
	}
	return "", false
}

// probeGateway adds the calls that etcd's JSON API serves without a token at a URL with TLS.
//
// With --client-cert-auth, etcd runs a request that has no Accept header, as those of Patroni, as the user in the
// member's own certificate. No gRPC call shows that. A call counts as open unless etcd has rejected it: the JSON API
// accepts no client certificate with a common name, so the check often cannot reach it.
func probeGateway(ctx context.Context, c *client.Client, url string, o *precheck.OpenCalls) {
	for _, probe := range gatewayProbes {
		isOpen, err := isOpenAtGateway(ctx, c, url, probe.path)
		if isOpen {
			o.AddServed(probe.calls)
		} else if err != nil {
			o.AddUntested(probe.calls, fmt.Sprintf("%s: %v", escape.Line(url), err))
		}
	}
}

// isOpenAtGateway returns an error if the response shows neither that a call is open nor that it is closed.
func isOpenAtGateway(ctx context.Context, c *client.Client, url, path string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	response, body, err := c.Post(ctx, url, path, "{}", 1<<20)
	if err != nil {
		return false, err
	}
	// A stream reports its error in the body, with status 200.
	var reply struct{ Header, Result *struct{} }
	isJSON := json.Unmarshal(body, &reply) == nil
	switch {
	case response.StatusCode == http.StatusOK && isJSON && (reply.Header != nil || reply.Result != nil):
		return true, nil
	case response.StatusCode == http.StatusNotFound && !isJSON: // --enable-grpc-gateway=false
		return false, nil
	case isJSON && demandsLogin(string(body)):
		return false, nil
	}
	text := strings.TrimSpace(string(body))
	return false, fmt.Errorf("status %d, %q", response.StatusCode, text[:min(len(text), 200)])
}
