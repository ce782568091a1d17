package cluster

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"time"
)

// SaveProfile writes a CPU profile of the member to a file.
func (m *Member) SaveProfile(ctx context.Context, token Token, length time.Duration, path string) error {
	ctx, cancel := context.WithTimeout(ctx, length+time.Minute)
	defer cancel()
	body, err := m.Profile(ctx, token, fmt.Sprintf("profile?seconds=%d", max(1, int(length.Seconds()))))
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, body, 0o644)
}

// Profile returns the response of a pprof endpoint.
func (m *Member) Profile(ctx context.Context, token Token, query string) ([]byte, error) {
	url := m.url(m.Port) + "/debug/pprof/" + query
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	if token != "" {
		request.Header.Set("Authorization", string(token))
	}
	transport := &http.Transport{DisableKeepAlives: true}
	if m.Server.TLS != nil {
		transport.TLSClientConfig = m.Server.TLS.config.Clone()
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return nil, fmt.Errorf("get %s: %w", url, err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("get %s: %s: %s", url, response.Status, body)
	}
	return body, err
}
