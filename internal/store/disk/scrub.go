package disk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/base/dirpin"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
)

const (
	// fileCheckInterval is how often the names and sizes of the files are checked.
	fileCheckInterval = 2 * time.Second
	// A scrub reads fast enough to take a quarter of its interval, within these bounds.
	scrubBytesPerSecondMin, scrubBytesPerSecondMax = 4 << 20, 64 << 20
	// scrubFile records the progress, or a process that restarts often would never finish a scrub.
	scrubFile, scrubFormat = "scrub", "started %d\ncompleted %d\nstore %d\nfile %d\n"
	// scrubSaveInterval is how often scrubFile is written during a scrub.
	scrubSaveInterval = 10 * time.Second
)

// scrubStats is what ScrubStatus returns.
type scrubStats struct{ bytes, completed atomic.Int64 }

// scrubProgress is the content of scrubFile. A scrub verifies every checksum of the store in use, to find corruption in
// files that nothing reads, while other members still have intact copies.
//
// It verifies the MANIFEST, and then the tables and blob files in the order of their numbers. They never change, and a
// new one has a higher number, so one number says how far the scrub is. It skips a file that is deleted meanwhile, and
// may leave one that is created meanwhile to the next scrub.
//
// The invariant is completed <= started, and a scrub is in progress exactly if they differ. For example:
//
//	started  completed  store  file
//	Monday   Monday     1      80    none is in progress; the next is due one interval after Monday
//	Friday   Monday     1      57    even after a restart, it continues after file 57, or starts over in another store
//
// completed advances only when each file has passed. One that cannot be verified keeps it where it is.
type scrubProgress struct {
	started, completed int64  // when the latest scrub, and the latest complete one, started: in Unix milliseconds
	store, file        uint64 // the numbers of the last file that was verified
}

// parseScrubProgress returns zeros for invalid content, which makes a scrub due.
func parseScrubProgress(b []byte, now time.Time) (p scrubProgress) {
	_, err := fmt.Sscanf(string(b), scrubFormat, &p.started, &p.completed, &p.store, &p.file)
	if err != nil || p.completed < 0 || p.completed > p.started || p.started > now.UnixMilli() {
		return scrubProgress{}
	}
	return p
}

// ScrubStatus returns how much Scrub has read, and when the latest complete scrub started: the Unix epoch if none has.
func (s *store) ScrubStatus() (bytes int64, completed time.Time) {
	return s.dataDir.scrubbed.bytes.Load(), time.UnixMilli(s.dataDir.scrubbed.completed.Load())
}

// Scrub checks the store in use for corruption, until ctx is done. It verifies all checksums once per interval, unless
// that is negative, and detects missing and truncated files within seconds. See CorruptionFound.
func (s *store) Scrub(ctx context.Context, interval time.Duration) {
	f, period := s.dataDir, fileCheckInterval
	var wg sync.WaitGroup
	defer wg.Wait()
	probing, stopProbing := context.WithCancel(ctx) // corruption also ends this call
	defer stopProbing()
	wg.Go(func() { f.probeReads(probing) })
	if interval > 0 {
		period = min(period, max(interval/4, time.Millisecond))
		b, _ := readFile(f.files, fspath.Join(f.Dir, scrubFile), 256)
		p := parseScrubProgress(b, time.Now())
		f.scrubbed.completed.Store(p.completed)
		wg.Go(func() { f.repeat(ctx, period, func(s *store) error { return s.scrub(ctx, interval, &p) }) })
	}
	f.repeat(ctx, period, (*store).checkFiles)
}

// repeat runs a check on the store in use periodically, until ctx is done or corruption is found.
func (f *dataDir) repeat(ctx context.Context, period time.Duration, check func(*store) error) {
	for pause := period; wakeup.Sleep(ctx, pause) && f.found.Load() == nil; {
		s := f.inUse()
		if pause = period; s == nil {
			continue
		}
		switch err := check(s); {
		case err == nil, ctx.Err() != nil, s.stopped() != nil: // a store that was replaced has no files
		case errors.Is(err, errCorrupt):
			s.report(err)
		default:
			f.Logger.Warn("failed to verify the store's files; will retry", "error", err)
			pause = time.Minute
		}
	}
}

// scrub continues the scrub in progress, or runs the next if it is due.
func (s *store) scrub(ctx context.Context, interval time.Duration, p *scrubProgress) error {
	if p.started == p.completed && time.Since(time.UnixMilli(p.started)).Abs() < interval {
		return nil
	}
	if p.started == p.completed || p.store != s.number {
		p.started, p.store, p.file = time.Now().UnixMilli(), s.number, 0
	}
	live, err := s.liveFiles()
	if err = cmp.Or(err, s.checkFiles(), s.checkManifest(true)); err != nil {
		return err
	}
	defer s.saveProgress(p)
	saved, pace := time.Now(), &scrubPace{rate: scrubRate(live, interval), total: &s.dataDir.scrubbed.bytes}
	byNumber := func(a, b string) int { return cmp.Compare(pebblefmt.FileNumber(a), pebblefmt.FileNumber(b)) }
	for _, name := range slices.SortedFunc(maps.Keys(live), byNumber) {
		if pebblefmt.FileNumber(name) <= p.file {
			continue
		}
		if err := cmp.Or(s.ifLive(name, s.verifyStored(ctx, name, live[name], pace)), ctx.Err()); err != nil {
			return err
		}
		if p.file = pebblefmt.FileNumber(name); time.Since(saved) >= scrubSaveInterval {
			s.saveProgress(p)
			saved = time.Now()
		}
	}
	p.completed = p.started
	s.dataDir.scrubbed.completed.Store(p.completed)
	return nil
}

func scrubRate(files map[string]int64, interval time.Duration) float64 {
	var total float64
	for _, size := range files {
		total += float64(size)
	}
	return min(max(4*total/interval.Seconds(), scrubBytesPerSecondMin), scrubBytesPerSecondMax)
}

// saveProgress ignores errors: without the file, the next start scrubs early.
func (s *store) saveProgress(p *scrubProgress) {
	if s.acquire() == nil {
		defer s.release()
		_ = writeFile(s.dataDir.files, fspath.Join(s.dataDir.Dir, scrubFile),
			fmt.Appendf(nil, scrubFormat, p.started, p.completed, p.store, p.file))
	}
}

// liveFiles returns the sizes of the tables and blob files in use, by name.
func (s *store) liveFiles() (map[string]int64, error) {
	if err := s.acquire(); err != nil {
		return nil, err
	}
	defer s.release()
	return pebblefmt.LiveFiles(s.db)
}

// ifLive drops an error about a file that a compaction has made obsolete meanwhile.
func (s *store) ifLive(name string, err error) error {
	if err == nil {
		return nil
	}
	live, stopped := s.liveFiles()
	if _, ok := live[name]; ok {
		return err
	}
	return stopped
}

// checkFiles looks for missing and truncated files. Pebble keeps files open, and would notice only at the next start.
func (s *store) checkFiles() error {
	if err := s.acquire(); err != nil {
		return err
	}
	defer s.release()
	live, err := pebblefmt.LiveFiles(s.db)
	if err != nil {
		return err
	}
	files, dir := s.dataDir.baseFS(), s.dataDir.store(s.number)
	for name, size := range live {
		at := fspath.Join(dir, name)
		info, err := files.Stat(at)
		if err == nil && info.Size() != size {
			err = &corruptionError{at, fmt.Sprintf("it has %d bytes instead of %d", info.Size(), size)}
		}
		if err := s.ifLive(name, readError(at, err)); err != nil {
			return err
		}
	}
	if s.Untouched() { // the other files are staged, and reading them here would keep them open
		return nil
	}
	if err := cmp.Or(s.checkManifest(false), s.checkMarker(pebblefmt.ManifestMarkerPrefix),
		s.checkMarker(pebblefmt.FormatMarkerPrefix)); err != nil {
		return err
	}
	if s.isNamedAsCurrent() {
		return nil // repairCurrent would read under a lock that commits and requests need
	}
	return s.dataDir.repairCurrent()
}

func (s *store) isNamedAsCurrent() bool {
	for _, file := range []string{currentFile, currentCopy} {
		number, err := s.dataDir.readCurrentFrom(file)
		if err != nil || number != s.number {
			return false
		}
	}
	return true
}

// checkMarker lists the directory up to twice: one listing can miss a marker that Pebble is moving.
func (s *store) checkMarker(prefix string) error {
	dir := s.dataDir.store(s.number)
	for range 2 {
		names, err := s.dataDir.stage.List(dir)
		if err != nil || slices.ContainsFunc(names, func(n string) bool { return strings.HasPrefix(n, prefix) }) {
			return readError(dir, err)
		}
	}
	return &corruptionError{dir, "the file " + prefix + "* is missing"}
}

// manifestEnd is the fsynced length of a MANIFEST.
type manifestEnd struct {
	name string
	size int64
}

// checkManifest verifies the MANIFEST: all of it, or only what was appended since the last check. Its size alone would
// not reveal a truncation if Pebble has appended to it since.
func (s *store) checkManifest(all bool) error {
	checked, end := s.manifestChecked.Load(), s.manifestSynced.Load()
	if end == nil || s.Untouched() {
		return nil
	}
	var from int64
	if !all && checked != nil && checked.name == end.name {
		from = (checked.size - 1) / pebblefmt.ManifestBlockBytes * pebblefmt.ManifestBlockBytes
	}
	file, err := s.dataDir.openStored(end.name, all)
	if err == nil {
		defer file.Close()
		var scan pebblefmt.ManifestScan
		scan, err = pebblefmt.ScanManifest(io.NewSectionReader(file, from, end.size-from))
		if err == nil && from+scan.End != end.size {
			err = &corruptionError{end.name, fmt.Sprintf("it has no valid record at offset %d", from+scan.End)}
		}
	}
	if err != nil && s.manifestSynced.Load().name == end.name { // otherwise Pebble has replaced it meanwhile
		return readError(end.name, err)
	}
	s.manifestChecked.Store(end)
	return nil
}

// openStored opens a file for reading. If direct, that bypasses the page cache where the system allows it.
func (f *dataDir) openStored(name string, direct bool) (checkpoint.Content, error) {
	if direct && f.FS == nil && dirpin.Check(name) == nil {
		if file, err := openDirect(name); err == nil {
			return file, nil
		}
	}
	return f.baseFS().Open(name)
}

// verifyStored verifies a table as it is on the disk, bypassing the page cache. pace may be nil.
func (s *store) verifyStored(ctx context.Context, name string, size int64, pace *scrubPace) error {
	return s.verifyThrough(&scrubReader{ctx: ctx, pace: pace}, name, size, true)
}

// verifyCached verifies a table as Pebble reads it, through the page cache.
func (s *store) verifyCached(name string, size int64) error {
	return s.verifyThrough(&scrubReader{}, name, size, false)
}

func (s *store) verifyThrough(r *scrubReader, name string, size int64, direct bool) error {
	at := fspath.Join(s.dataDir.store(s.number), name)
	file, err := s.dataDir.openStored(at, direct)
	if err != nil {
		return readError(at, err)
	}
	defer file.Close()
	r.file = file
	return readError(at, s.VerifyFile(checkpoint.File{Name: name, Size: size}, r))
}

// scrubReader limits the rate of reads.
type scrubReader struct {
	ctx  context.Context
	file io.ReaderAt
	pace *scrubPace // nil: no limit
}

func (r *scrubReader) ReadAt(b []byte, offset int64) (int, error) {
	if r.pace != nil {
		if err := r.pace.wait(r.ctx, len(b)); err != nil {
			return 0, err
		}
	}
	return r.file.ReadAt(b, offset)
}

// scrubPace is the rate limit of one scrub.
type scrubPace struct {
	rate  float64 // bytes per second
	owed  time.Duration
	total *atomic.Int64
}

func (p *scrubPace) wait(ctx context.Context, bytes int) error {
	p.total.Add(int64(bytes))
	if p.owed += time.Duration(float64(bytes) / p.rate * float64(time.Second)); p.owed < 5*time.Millisecond {
		return ctx.Err()
	}
	defer func() { p.owed = 0 }()
	wakeup.Sleep(ctx, p.owed)
	return ctx.Err()
}
