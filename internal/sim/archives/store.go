package archives

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/archive/fakestore"
	"github.com/balsa-raft/balsa/internal/archive/objstore"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/raft"
)

// store draws the latency and the faults of the requests to a bucket.
type store struct {
	w         *cluster.World
	rand      *rand.Rand
	scheduler *scheduler
	bucket    *fakestore.Bucket
	client    fakestore.Client // the template of all clients with faults
	objects   map[string]object

	latency, listLag       time.Duration // upper bounds
	lost, late, stalls     int           // per 1000 requests
	corruptGet, corruptPut int           // per 1000 requests
	unreadable             int           // objects per 1000 seconds
	crashes                int           // per 1000 uploads; the uploader's process is killed afterwards
	downUntil              time.Duration

	// What the checks need to know.
	logged    raft.Index        // the highest index in an intact segment
	misled    bool              // an uploader could not see an intact object
	pruned    map[string]bool   // histories that have lost a manifest
	overtaken map[position]bool // manifests that appeared after two newer ones, so their parts may be pruned already
}

// object has the faults of an object in the bucket.
type object struct {
	corrupt  bool
	getErr   error // until the faults end
	listedAt time.Duration
}

// lateMax is how long after its timeout a request can take effect.
const lateMax = 10 * time.Second

var (
	errTimeout  = errors.New("the request timed out")
	errInternal = errors.New("the store has failed to read the object")
)

func newStore(w *cluster.World, rand *rand.Rand, scheduler *scheduler) *store {
	s := &store{
		w: w, rand: rand, scheduler: scheduler, bucket: new(fakestore.Bucket), objects: map[string]object{},
		pruned: map[string]bool{}, overtaken: map[position]bool{},
		latency: loop.Pick[time.Duration](rand, 2, 20, 150) * time.Millisecond,
	}
	s.client = fakestore.Client{
		Bucket: s.bucket, Intercept: s.intercept,
		PageNames:      loop.Pick(rand, 20, objstore.BatchMax, objstore.BatchMax),
		RejectsBatches: rand.IntN(3) == 0,
		IsFree:         rand.IntN(4) == 0,
	}
	return s
}

// open returns the archive with latency and faults, as a process opens a real one. Only tasks can use it.
func (s *store) open() *archive.Archive {
	a := archive.NewScheduled(&s.client, s.scheduler)
	a.Zstd = uncompressed{}
	return a
}

func (s *store) chance(n int) bool { return s.w.Chaos && s.rand.IntN(1000) < n }

// intercept calls serve at most once. After an error, the request may have had its effect, or may have it later.
func (s *store) intercept(ctx context.Context, r *fakestore.Request, serve func() error) error {
	caller := s.scheduler.current.job
	latency := loop.Between(s.rand, 0, s.latency)
	if caller.member == nil && strings.HasPrefix(r.Name, "data/") && s.rand.IntN(3) == 0 {
		latency += 2 * lateMax // so that pruning overtakes the restore
	}
	s.scheduler.Wait(latency, ctx.Done(), nil)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	outcome, err := s.arrive(caller, r, serve)
	s.trace(caller, r, outcome)
	if r.Method == "PUT" && s.chance(s.crashes) {
		caller.member.Logf("crashes after the upload of %s", r.Name)
		caller.member.Die(cluster.Death{})
	}
	latency = loop.Between(s.rand, 0, s.latency)
	if err == objstore.ErrStalled {
		latency = objstore.Forever
	}
	s.scheduler.Wait(latency, ctx.Done(), nil)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err == nil && len(r.Object.Data) > 0 {
		s.corruptDownload(caller, r)
	}
	return err
}

// arrive draws what happens to a request when it reaches the store.
func (s *store) arrive(caller *job, r *fakestore.Request, serve func() error) (outcome string, _ error) {
	isUploader := caller.member != nil
	switch {
	case s.w.Chaos && s.w.Now < s.downUntil:
		return "unavailable", errTimeout
	case s.chance(s.late):
		s.w.After(loop.Between(s.rand, 0, lateMax), func() { s.apply(r, serve, false) })
		return "completes late", errTimeout
	case s.chance(s.lost):
		s.apply(r, serve, false)
		return "response lost", errTimeout
	case s.chance(s.stalls):
		s.apply(r, serve, false)
		return "stalls", objstore.ErrStalled
	}
	return "ok", s.apply(r, serve, isUploader)
}

// apply serves a request. isSeen reports that an uploader will get the response.
func (s *store) apply(r *fakestore.Request, serve func() error, isSeen bool) error {
	switch r.Method {
	case "PUT":
		return s.put(r, serve)
	case "GET":
		if err := s.objects[r.Name].getErr; err != nil && s.w.Chaos {
			s.misled = s.misled || isSeen
			return err
		}
	case "LIST":
		err := serve()
		existing := len(r.Page.Versions)
		maps.DeleteFunc(r.Page.Versions, func(name, _ string) bool { return s.objects[name].listedAt > s.w.Now })
		s.misled = s.misled || isSeen && len(r.Page.Versions) < existing
		return err
	case "DELETE":
		for _, name := range r.Names {
			delete(s.objects, name)
			if isManifest(name) {
				s.pruned[positionOf(name).history] = true
			}
		}
	}
	return serve()
}

func (s *store) put(r *fakestore.Request, serve func() error) error {
	if s.bucket.Has(r.Name) && !s.objects[r.Name].corrupt { // its corruption would go unnoticed: see checkCorruption
		return nil
	}
	o := object{corrupt: s.chance(s.corruptPut), listedAt: s.w.Now}
	if o.corrupt {
		s.w.Logf("store: corrupts %s", r.Name)
		r.Data = corrupted(s.rand, r.Data)
	} else if isSegment(r.Name) {
		s.logged = max(s.logged, positionOf(r.Name).index)
	}
	if s.chance(500) {
		o.listedAt += loop.Between(s.rand, 0, s.listLag)
	}
	s.objects[r.Name] = o
	err := serve()
	if isManifest(r.Name) {
		s.noteOvertaken(positionOf(r.Name).history)
	}
	return err
}

func (s *store) noteOvertaken(history string) {
	names := s.manifests(history)
	for _, name := range names[:max(0, len(names)-2)] {
		if s.objects[name].listedAt >= s.w.Now {
			s.overtaken[positionOf(name)] = true
		}
	}
}

// corruptDownload may corrupt a response. After three in a row, the caller takes the object for corrupt.
func (s *store) corruptDownload(caller *job, r *fakestore.Request) {
	if !s.chance(s.corruptGet) {
		delete(caller.corruptReads, r.Name)
		return
	}
	if !s.objects[r.Name].corrupt { // a second flip could undo the first
		r.Object.Data = corrupted(s.rand, r.Object.Data)
	}
	caller.corruptReads[r.Name]++
	s.misled = s.misled || caller.member != nil && caller.corruptReads[r.Name] >= 3
}

// trace adds a request to the trace, and that of an uploader to the story.
func (s *store) trace(caller *job, r *fakestore.Request, outcome string) {
	s.w.Mix(loop.MixBytes(0, []byte(r.Name)))
	if caller.member == nil {
		return
	}
	verb := strings.ToLower(r.Method)
	switch {
	case isTrial(r.Name):
		caller.member.Logf("store: %s the trial object %s: %s", verb, r.Name, outcome)
	case len(r.Names) > 1:
		caller.member.Logf("store: %s %s and %d more: %s", verb, r.Name, len(r.Names)-1, outcome)
	default:
		caller.member.Logf("store: %s %s: %s", verb, r.Name, outcome)
	}
}

// makeUnreadable prefers the last object of a directory, which a new leader reads.
func (s *store) makeUnreadable() {
	names := s.bucket.Names(loop.Pick(s.rand, "full/", "data/", "log/", "owner/"))
	if len(names) == 0 {
		return
	}
	name := loop.Pick(s.rand, loop.Pick(s.rand, names...), names[len(names)-1])
	o := s.objects[name]
	o.getErr = loop.Pick(s.rand, fakestore.ErrCold, fakestore.ErrCold, errInternal)
	s.objects[name] = o
	s.w.Logf("store: downloads of %s fail from now on: %v", name, o.getErr)
}

// corrupted returns a copy of data that is truncated, or has a flipped bit.
func corrupted(r *rand.Rand, data []byte) []byte {
	if len(data) == 0 {
		return data
	}
	data, at := slices.Clone(data), r.IntN(len(data))
	data[at] ^= 1 << r.IntN(8)
	return loop.Pick(r, data, data, data[:at])
}
