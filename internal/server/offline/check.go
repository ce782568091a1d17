package offline

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/bounded"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/offline/appdata"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/internal/store/disk"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Checked is the result of Check.
type Checked struct {
	Files    int       `json:"files"`
	Bytes    int64     `json:"bytes"`
	Server   bool      `json:"server"`
	Problems []Problem `json:"problems"`
	// Application describes the directory if it is known to be an application's.
	Application string `json:"application,omitempty"`
	// Stopped says what keeps the member from ever starting although its files are intact, and what to do.
	Stopped string `json:"stopped,omitempty"`
}

// Problem is a file that is corrupt, missing or unreadable, or a directory whose files do not match.
type Problem struct {
	Path  string `json:"path"`
	Error string `json:"error"`
}

type checker struct {
	*Dir
	Checked
	total int64
	fatal error // a failure of the check itself, not of the data
}

// Check verifies all files that the member uses, that they belong together, and that the member has not stopped
// permanently.
func (d *Dir) Check() (Checked, error) {
	checked, err := d.checkFiles()
	if err != nil {
		return checked, err
	}
	if data, ok := errors.AsType[*appdata.Error](appdata.CheckDir(readOnly, d.path)); ok && !checked.Server {
		checked.Application = data.Describe()
	}
	state, err := datadir.Inspect(readOnly, d.path)
	// Other kinds have a corrupt or missing file, which is listed already.
	if stop := state.Condition(); stop != nil && (state.Member != 0 || state.Kind == datadir.Discarding) {
		if checked.Application == "" {
			stop = condition.ForServer(stop, condition.Member{Dir: d.path})
		}
		checked.Stopped = stop.Error()
		checked.Problems = append(checked.Problems, Problem{d.path, "it does not start: " + string(state.Kind)})
	}
	return checked, err
}

func (d *Dir) checkFiles() (Checked, error) {
	if err := d.checkNotApplying(); err != nil {
		return Checked{}, err
	}
	c := checker{Dir: d, Checked: Checked{Server: d.isServer(), Problems: []Problem{}}}
	for _, path := range d.glob(datadir.Segments, datadir.Snapshots, datadir.Stores+"/*") {
		c.total += sizeOf(path)
	}
	c.directories()
	c.smallFiles()
	c.wal()
	c.snapshotFiles()
	if c.Server {
		disk.CheckFiles(d.join(datadir.StoreDir), c.file)
	}
	if len(c.Problems) == 0 {
		c.consistency()
	}
	return c.Checked, c.fatal
}

func sizeOf(path string) int64 {
	if info, err := os.Stat(path); err == nil {
		return info.Size()
	}
	return 0
}

func (c *checker) file(path string, err error) {
	c.Files++
	c.Bytes += sizeOf(path)
	c.Progress("checking files", min(c.Bytes, c.total), c.total)
	c.problem(path, err)
}

func (c *checker) problem(path string, err error) {
	var inWAL *wal.CorruptError
	var inSnapshot *snapshot.CorruptError
	switch {
	case err == nil:
		return
	case errors.Is(err, fs.ErrPermission), errors.Is(err, wal.ErrUnsupported), errors.Is(err, snapshot.ErrUnsupported),
		errors.Is(err, disk.ErrUnsupportedPebble):
		c.fatal = err
	case errors.As(err, &inWAL):
		path, err = inWAL.File, fmt.Errorf("at offset %d: %s", inWAL.Offset, inWAL.Reason)
	case errors.As(err, &inSnapshot):
		err = fmt.Errorf("at offset %d: %s", inSnapshot.Offset, inSnapshot.Reason)
	}
	if !slices.ContainsFunc(c.Problems, func(p Problem) bool { return p.Path == path }) {
		c.Problems = append(c.Problems, Problem{path, err.Error()})
	}
}

// directories reports those that cannot be listed. The other checks would find no file there, and so no problem.
func (c *checker) directories() {
	paths := c.glob(datadir.StoreDir, datadir.Stores, datadir.MirrorDir, datadir.RemovedDir)
	for _, path := range paths {
		if _, err := datadir.List(readOnly, path); !errors.Is(err, oserr.NotDir) {
			c.problem(path, err)
		}
	}
}

// smallBytesMax is well above the largest of the files that checkSmall reads. A larger one is reported as corrupt.
const smallBytesMax = 32 << 20

func checkSmall(path string) error {
	b, err := bounded.ReadFile(path, smallBytesMax)
	if err == nil && !endsWithChecksum(b) {
		return errors.New("checksum mismatch")
	}
	return errors.Unwrap(err)
}

func (c *checker) smallFiles() {
	paths := []string{c.join(datadir.IdentityName)}
	for _, pattern := range append([]string{datadir.RemovedDir + "/*"}, datadir.Checksummed(c.Server)...) {
		paths = append(paths, c.glob(pattern)...)
		for _, copied := range c.glob(datadir.MirrorDir + "/" + pattern) { // so that a missing original is noticed
			name, _ := filepath.Rel(c.join(datadir.MirrorDir), copied)
			paths = append(paths, copied, c.join(name))
		}
	}
	slices.Sort(paths)
	for _, path := range slices.Compact(paths) {
		if !strings.HasSuffix(path, ".new") {
			c.file(path, checkSmall(path))
		}
	}
}

func (c *checker) wal() {
	dir, o := c.join(datadir.WALDir), c.walOptions()
	o.Recovering = func(done, _ int64) { c.Progress("checking files", min(done, c.total), c.total) }
	log, err := wal.Read(readOnly, dir, o)
	if c.problem(dir, err); err == nil {
		log.Close()
	}
	for _, segment := range c.glob(datadir.Segments) {
		c.file(segment, nil)
	}
	all, errAll := wal.Salvage(readOnly, dir, o)
	if c.problem(dir, errAll); errAll != nil {
		return
	}
	if exists(o.Summary) && !all.Summarized {
		c.problem(o.Summary, errors.New("checksum mismatch"))
	}
	var lost []string
	for _, g := range all.Groups() { // wal.Read stops at the first corrupt frame
		for _, r := range all.Lost(g.Group) {
			lost = append(lost, r.String())
		}
	}
	if err != nil && len(lost) > 0 {
		c.problem(dir, errors.New("unreadable: "+strings.Join(lost, ", ")))
	}
}

func (c *checker) snapshotFiles() {
	snapshots, err := c.snapshots()
	if c.problem(c.join(datadir.SnapshotsDir), err); err != nil {
		return
	}
	for _, m := range c.snapshotNames() {
		c.file(c.join(c.snapshotName(m)), snapshots.Verify(m))
	}
}

// snapshotNames returns the metadata in the snapshots' file names, ascending. It includes those with a corrupt header.
func (d *Dir) snapshotNames() (all []snapshot.Meta) {
	for _, path := range d.glob(d.snapshotDir() + "/snap-*") {
		var m snapshot.Meta
		fmt.Sscanf(filepath.Base(path), "snap-%x-%x-%x", &m.Group, &m.Index, &m.Term)
		if path == d.join(d.snapshotName(m)) {
			all = append(all, m)
		}
	}
	return all
}

// consistency finds what checksums cannot: missing and truncated files, and an incomplete repair.
func (c *checker) consistency() {
	f, err := host.ReadDataDir(readOnly, c.path)
	if c.problem(c.path, err); err != nil {
		return
	}
	var own host.GroupData
	for _, g := range f.Groups {
		if own = g; !g.Log.IsOutgrown() {
			c.problem(c.join(datadir.WALDir),
				fmt.Errorf("a repair is incomplete: the entries after %d are missing", g.Log.Last))
		}
	}
	if c.Server && len(c.Problems) == 0 {
		c.problem(c.join(datadir.StoreDir), c.store(own))
	}
}

// store checks that the store continues the log.
func (c *checker) store(g host.GroupData) error {
	s, err := c.openStore()
	if err != nil {
		return err
	}
	defer s.Close()
	applied, _, _ := s.Applied()
	switch {
	case applied > g.Log.Last:
		return fmt.Errorf("it has applied entry %d, but the WAL ends with entry %d", applied, g.Log.Last)
	case g.Snapshot.Small && c.positionOf(applied, 0).Index < g.Snapshot.Index && len(c.glob(datadir.Checkpoints)) == 0:
		return fmt.Errorf("it is at entry %d, but was synced at entry %d: it is missing, or its MANIFEST is truncated",
			applied, g.Snapshot.Index)
	}
	return nil
}

// openStore opens a copy of the store, which is empty if there is none.
func (d *Dir) openStore() (*kv.Store, error) {
	return storeOn(disk.OpenCopy(d.diskOptions(), d.join(datadir.StoreDir)))
}

func storeOn(on kv.Disk, err error) (s *kv.Store, _ error) {
	if err == nil {
		if s, err = kv.Open(on, cacheBytes); err != nil {
			on.Close()
		}
	}
	return s, err
}
