package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// startProfiles starts a CPU profile of each member if -profile is set. wait returns when they are written.
func (r *loadRun) startProfiles(ctx context.Context) (wait func() error) {
	if r.profile == "" || slices.Contains(r.members[0].engine.args, floorCommand) {
		return func() error { return nil }
	}
	done := make(chan error, 1)
	name := fmt.Sprintf("%s-%s-%d-round%d", r.system, r.load, r.concurrent, r.round)
	go func() {
		done <- forEach(serverMembers, serverMembers, func(i int) error {
			role := [serverMembers]string{"leader", "follower1", "follower2"}[i]
			return r.members[i].saveProfile(ctx, r.root, r.length, filepath.Join(r.profile, name+"-"+role+".prof"))
		})
	}()
	return func() error { return <-done }
}

func (p *serverProcess) saveProfile(ctx context.Context, token bearerToken, length time.Duration, path string) error {
	ctx, cancel := context.WithTimeout(ctx, length+time.Minute)
	defer cancel()
	body, err := p.getProfile(ctx, token, fmt.Sprintf("profile?seconds=%d", max(1, int(length.Seconds()))))
	if err = cmp.Or(err, os.MkdirAll(filepath.Dir(path), 0o755)); err != nil {
		return err
	}
	return os.WriteFile(path, body, 0o644)
}

func (p *serverProcess) getProfile(ctx context.Context, token bearerToken, query string) ([]byte, error) {
	url := p.url(p.port) + "/debug/pprof/" + query
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	if token != "" {
		request.Header.Set("Authorization", string(token))
	}
	transport := &http.Transport{DisableKeepAlives: true}
	if p.engine.certs != nil {
		transport.TLSClientConfig = p.engine.certs.config.Clone()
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
