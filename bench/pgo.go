package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/google/pprof/profile"
)

// pgoBytesMax bounds the profile, which is committed. Above it, the lightest samples are dropped.
const pgoBytesMax = 300_000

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
	url := fmt.Sprintf("%s/debug/pprof/profile?seconds=%d", p.url(p.port), max(1, int(length.Seconds())))
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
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
		return fmt.Errorf("get %s: %w", url, err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("get %s: %s: %s", url, response.Status, body)
	}
	if err = cmp.Or(err, os.MkdirAll(filepath.Dir(path), 0o755)); err != nil {
		return err
	}
	return os.WriteFile(path, body, 0o644)
}

func runPGO(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	b := &serverBench{progress: stderr}
	fs := flag.NewFlagSet("pgo", flag.ContinueOnError)
	output := fs.String("output", filepath.Join(checkout, "cmd", "balsa", "default.pgo"), "the `file` to write")
	if err := b.parse(fs, "Profile the working tree's server, and write the profile for profile-guided optimization.",
		map[string]string{"clients": "16,256", "seconds": "4", "rounds": "1"}, args); err != nil {
		return err
	}
	if len(b.loads) == 0 || b.profile != "" {
		return errors.New("-loads must not be empty, and -profile must be: the command server keeps profiles")
	}
	return b.within(func() error {
		b.profile = filepath.Join(b.work, "profiles")
		engines, err := b.engines(ctx, []string{"balsa"}, "")
		if err != nil {
			return err
		}
		if err := b.measure(ctx, engines); err != nil {
			return err
		}
		merged, err := mergeProfiles(b.profile, pgoBytesMax)
		if err != nil {
			return err
		}
		if err := os.WriteFile(*output, merged, 0o644); err != nil {
			return err
		}
		fmt.Fprintf(stdout, "wrote %s, %s bytes\n", *output, count(float64(len(merged))))
		return nil
	})
}

// mergeProfiles merges the profiles in dir into one of at most bytesMax.
func mergeProfiles(dir string, bytesMax int) ([]byte, error) {
	files, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("no profiles: use a load that measures throughput: %w", err)
	}
	var all []*profile.Profile
	for _, f := range files {
		data, err := os.ReadFile(filepath.Join(dir, f.Name()))
		if err != nil {
			return nil, err
		}
		p, err := profile.ParseData(data)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.Name(), err)
		}
		stripProfile(p)
		all = append(all, p)
	}
	p, err := profile.Merge(all)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(p.Sample, func(a, b *profile.Sample) int { return cmp.Compare(b.Value[0], a.Value[0]) })
	for ; len(p.Sample) > 0; p.Sample = p.Sample[:len(p.Sample)*9/10] {
		var out bytes.Buffer
		if err := p.Compact().Write(&out); err != nil || out.Len() <= bytesMax {
			return out.Bytes(), err
		}
	}
	return nil, errors.New("the profiles have no samples: raise -seconds")
}

// stripProfile removes what the compiler does not read: labels, addresses, the paths of this machine, and all but the
// innermost two frames of a sample.
func stripProfile(p *profile.Profile) {
	p.Mapping = nil
	for _, s := range p.Sample {
		s.Label, s.NumLabel, s.NumUnit = nil, nil, nil
		s.Location = s.Location[:min(2, len(s.Location))]
	}
	for _, l := range p.Location {
		l.Mapping, l.Address = nil, 0
	}
	for _, f := range p.Function {
		f.Filename = ""
	}
}
