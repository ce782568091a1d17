package archive

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

// A download that times out, or fails with EIO or status 500, is usually part of an outage, and must be waited for. But
// if one object keeps failing while another can be read, waiting would stop the backups. It then counts as unreadable,
// like one in cold storage.

const (
	// isolateAfter is how long an object must fail. Random failures would also hit the other object in that time.
	isolateAfter = 20 * time.Second
	// isolatedFor is how long it is not requested again, so that the next operation does not wait as well.
	isolatedFor = 2 * time.Minute
)

var errIsolated = errors.New("other objects can be read")

// isolator finds the objects that fail alone. It is nil in the simulator, and then finds none.
type isolator struct {
	mu       sync.Mutex
	controls []string // small objects that exist, newest first
	isolated map[string]isolation
}

type isolation struct {
	at  time.Time
	err error
}

// setControls takes two records, because one of them may be the object that fails.
func (s *isolator) setControls(all records) {
	if s == nil {
		return
	}
	all = slices.SortedFunc(slices.Values(all), func(a, b record) int { return b.time().Compare(a.time()) })
	s.mu.Lock()
	defer s.mu.Unlock()
	s.controls = nil
	for _, r := range all {
		if r.kind != kindReached && len(s.controls) < 2 { // that kind is soon replaced
			s.controls = append(s.controls, r.name)
		}
	}
}

// lookup returns an object to compare name with, and the error with which name was isolated. Both may be zero.
func (s *isolator) lookup(name string) (control string, _ error) {
	if s == nil {
		return "", nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.isolated, func(_ string, i isolation) bool { return time.Since(i.at) > isolatedFor })
	if i := slices.IndexFunc(s.controls, func(c string) bool { return c != name }); i >= 0 {
		control = s.controls[i]
	}
	return control, s.isolated[name].err
}

// download is Store.Get for an object that should exist.
func (a *Archive) download(ctx context.Context, name string) ([]byte, error) {
	control, err := a.isolator.lookup(name)
	if err != nil {
		return nil, err
	}
	start, fast := time.Now(), a.impatient().Store
	data, err := a.Store.Get(ctx, a.Prefix+name)
	for retries := 0; control != "" && !isFinal(err) && !staysUnreadable(markUnreadable(err)); retries++ {
		if _, failed := fast.Get(ctx, a.Prefix+control); failed != nil || ctx.Err() != nil {
			break
		}
		// Without a retry, an outage that has just ended would look the same.
		if retries > 0 && time.Since(start) >= isolateAfter {
			return nil, a.isolator.isolate(name, err)
		}
		data, err = fast.Get(ctx, a.Prefix+name)
	}
	return data, markUnreadable(err)
}

func (s *isolator) isolate(name string, cause error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isolated[name] = isolation{time.Now(), fmt.Errorf("%w, although %w: %w", ErrUnreadable, errIsolated, cause)}
	return s.isolated[name].err
}
