package httpapi

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"runtime/pprof"
	"slices"
	"strconv"
	"time"

	"github.com/google/pprof/profile"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
)

// deltaProfiles are those for which net/http/pprof accepts the parameter seconds.
var deltaProfiles = []string{"allocs", "block", "goroutine", "goroutineleak", "heap", "mutex", "threadcreate"}

// serveDeltaProfile serves the change of a profile during the request's seconds.
func serveDeltaProfile(w http.ResponseWriter, r *http.Request, p *pprof.Profile, debug int) {
	switch seconds, err := strconv.ParseInt(r.FormValue("seconds"), 10, 64); {
	case err != nil || seconds <= 0:
		pprofError(w, http.StatusBadRequest, `invalid value for "seconds" - must be a positive integer`)
	case !slices.Contains(deltaProfiles, p.Name()):
		pprofError(w, http.StatusBadRequest, `"seconds" parameter is not supported for this profile type`)
	case debug != 0:
		pprofError(w, http.StatusBadRequest, "seconds and debug params are incompatible")
	default:
		delta, err := recordDelta(r.Context(), p, time.Duration(seconds)*time.Second)
		if err != nil {
			pprofError(w, http.StatusInternalServerError, fmt.Sprintf("failed to compute the delta profile: %v", err))
			return
		}
		setAttachment(w, p.Name()+"-delta")
		delta.Write(w)
	}
}

func recordDelta(ctx context.Context, p *pprof.Profile, duration time.Duration) (*profile.Profile, error) {
	before, err := collectProfile(p)
	if err != nil {
		return nil, err
	}
	if !wakeup.Sleep(ctx, duration) {
		return nil, ctx.Err()
	}
	after, err := collectProfile(p)
	if err != nil {
		return nil, err
	}
	before.Scale(-1)
	delta, err := profile.Merge([]*profile.Profile{before, after})
	if err != nil {
		return nil, err
	}
	delta.TimeNanos, delta.DurationNanos = after.TimeNanos, after.TimeNanos-before.TimeNanos
	return delta, nil
}

func collectProfile(p *pprof.Profile) (*profile.Profile, error) {
	var encoded bytes.Buffer
	if err := p.WriteTo(&encoded, 0); err != nil {
		return nil, err
	}
	return profile.Parse(&encoded)
}
