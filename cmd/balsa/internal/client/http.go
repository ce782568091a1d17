package client

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
)

// Get sends one HTTP request without a login, on a connection of its own. It reads at most limit bytes of the body.
func (c *Client) Get(ctx context.Context, address, path string, limit int64) (*http.Response, []byte, error) {
	return c.send(ctx, http.MethodGet, address, path, "", limit)
}

// Post is like Get, with a body. The request has no Accept header.
func (c *Client) Post(ctx context.Context, address, path, body string, limit int64) (*http.Response, []byte, error) {
	return c.send(ctx, http.MethodPost, address, path, body, limit)
}

func (c *Client) send(
	ctx context.Context, method, address, path, body string, limit int64,
) (*http.Response, []byte, error) {
	if !strings.Contains(address, "://") {
		address = "http://" + address
	}
	r, err := http.NewRequestWithContext(ctx, method, address+path, strings.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	return c.roundTrip(r, limit)
}

func (c *Client) roundTrip(r *http.Request, limit int64) (*http.Response, []byte, error) {
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if c.dialTimeout > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, c.dialTimeout)
			defer cancel()
		}
		return c.env.Dial(ctx, network, address)
	}
	web := &http.Transport{
		DialContext: dial, TLSClientConfig: c.TLS.Config(r.URL.Hostname()), DisableKeepAlives: true,
	}
	response, err := web.RoundTrip(r)
	if err != nil {
		return nil, nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, limit))
	return response, body, err
}

// standbyReason returns the condition of a server that is in standby and serves no gRPC, or ErrApplication. It
// returns nil for any other server.
func (c *Client) standbyReason(ctx context.Context, endpoint string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	resp, text, err := c.Get(ctx, endpoint, "/readyz", 1<<10)
	if err != nil {
		return nil
	}
	if reason := probeCondition(resp.Header, text); reason != nil {
		return reason
	}
	if c.isApplication(ctx, adminURL(endpoint, "")) {
		return ErrApplication
	}
	return nil
}
