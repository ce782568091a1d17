package client

import (
	"context"
	"io"
	"net/http"
	"strings"

	"github.com/balsa-raft/balsa/internal/network/endpoint"
)

// Get sends one HTTP request without a login, on a connection of its own. It reads at most limit bytes of the body.
func (c *Client) Get(ctx context.Context, address, path string, limit int64) (*http.Response, []byte, error) {
	if !strings.Contains(address, "://") {
		address = "http://" + address
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, address+path, nil)
	if err != nil {
		return nil, nil, err
	}
	web := &http.Transport{
		DialContext: endpoint.Dialer(ctx), TLSClientConfig: c.TLS.Config(r.URL.Hostname()), DisableKeepAlives: true,
	}
	response, err := web.RoundTrip(r)
	if err != nil {
		return nil, nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, limit))
	return response, body, err
}
