package backups

import (
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/settings/backuppolicy"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// PolicyConfig is what a Policy needs before the node exists.
type PolicyConfig struct {
	Flags   backuppolicy.Flags
	Archive *node.Archive // that of the flags; may be nil
	// Complete returns a copy of an archive with the server's defaults.
	Complete func(node.Archive) *node.Archive
	Replica  bool

	FS     vfs.FS
	Dir    string // the member's directory
	Place  backuppolicy.Place
	Logger *slog.Logger
}

// Policy has the backup settings that a member uses, and the archive that follows from them. Manager.Run keeps them
// up to date.
type Policy struct {
	config PolicyConfig
	// SetArchive replaces the node's archive. It is set once the node exists.
	SetArchive func(context.Context, *node.Archive)

	own      atomic.Pointer[backuppolicy.Policy]
	schedule atomic.Pointer[archive.Schedule]
	archive  atomic.Pointer[node.Archive]
	settled  chan struct{} // see archive.Settings.Ready
	settle   func()

	// Owned by Manager.Run.
	saved     backuppolicy.Record // without Owner
	saveError bool
	target    target // of archive
}

// target is what an archive is opened from. It is zero for no archive.
type target struct {
	url, recipients string
	mayCreate       bool
}

// LoadPolicy reads the member's record, and combines it with the flags. It does not access the archive.
func LoadPolicy(c PolicyConfig) (*Policy, error) {
	record, isOwn, err := backuppolicy.Read(c.FS, c.Dir)
	needsRecord := c.Flags.URL != backuppolicy.None && (c.Flags.Retention == 0 || c.Archive == nil)
	if err != nil && needsRecord {
		return nil, condition.Invalidf("cannot read the backup settings that this member has recorded: set "+
			"--backup-url and --backup-retention, and --backup-recipients if the archive is encrypted (%v)", err)
	}
	saved := backuppolicy.Record{Policy: record.Policy, Place: record.Place, HasMarkers: record.HasMarkers}
	dir, _ := datadir.Inspect(c.FS, c.Dir) // the node reports an error
	if dir.LastStart.Release == "" {       // 0.7.0 may have run with other flags since, and updates no record
		record.Policy = record.Policy.Outdated()
	}
	own, dropped, err := record.Resume(isOwn, c.Place, c.Flags)
	if err != nil {
		return nil, err
	}
	if dropped != "" {
		c.Logger.Warn("not inheriting the backup archive, because this data directory was recovered, or may be a copy",
			"archive", dropped, "advice", "to continue backups, set --backup-url")
	}
	p := &Policy{config: c, settled: make(chan struct{})}
	if isOwn {
		p.saved = saved
	}
	p.settle = sync.OnceFunc(func() { close(p.settled) })
	p.own.Store(&own)
	p.setSchedule(own, nil, false)
	p.open(targetOf(own, !c.Replica))
	// Otherwise a mount that is missing at the first start after an upgrade would pass for a new archive.
	if a := p.Archive(); a != nil && isOwn && !record.HasMarkers && record.Policy.URL.Value == p.target.url {
		mark := func(f *datadir.Facts) { f.BackedUp = map[raft.GroupID]uint64{0: a.Location()} }
		if err := datadir.UpdateFacts(c.FS, c.Dir, mark); err != nil {
			return nil, fmt.Errorf("record that the archive has had a backup: %w", err)
		}
	}
	return p, nil
}

// Archive returns the archive that the member uses now, or nil. p may be nil.
func (p *Policy) Archive() *node.Archive {
	if p == nil {
		return nil
	}
	return p.archive.Load()
}

// MayInherit reports whether the member may get an archive, or another one, while it runs. p may be nil.
func (p *Policy) MayInherit() bool { return p != nil && p.config.Flags.Archives != nil }

func (p *Policy) current() backuppolicy.Policy {
	if p == nil {
		return backuppolicy.Policy{}
	}
	return *p.own.Load()
}

// setSchedule suspends pruning until the policies of all voters are known: any of them may keep more.
func (p *Policy) setSchedule(own backuppolicy.Policy, peers []backuppolicy.Policy, knowsAll bool) {
	var s archive.Schedule
	s.FullInterval, _ = own.Schedule()
	s.PruneInterval, s.Retention = own.Kept(peers)
	isSet := func(p backuppolicy.Policy) bool {
		return p.Retention.Source == backuppolicy.FromFlag || p.Retention.Version > 0
	}
	s.IsAssumed = !isSet(own) && !slices.ContainsFunc(peers, isSet)
	//mutant:false leader-prunes-while-a-voter-is-silent
	if !knowsAll {
		s.Retention = backuppolicy.Unlimited
	}
	p.schedule.Store(&s)
}

// targetOf gives a learner only an archive of its own flags: it never leads, and may be far from the voters' archive.
func targetOf(own backuppolicy.Policy, votes bool) target {
	if !backuppolicy.IsOn(own.URL) || !votes && own.URL.Source != backuppolicy.FromFlag {
		return target{}
	}
	t := target{url: own.URL.Value, mayCreate: own.URL.Source != backuppolicy.FromPeer}
	if backuppolicy.IsOn(own.Recipients) {
		t.recipients = own.Recipients.Value
	}
	return t
}

// open makes the archive of a target the current one.
func (p *Policy) open(t target) {
	c := &p.config
	p.target = t
	a, err := c.Archive, error(nil)
	switch {
	case c.Flags.Archives == nil:
	case t.url == "":
		a = nil
	case a == nil || t.recipients != a.Settings.Recipients:
		a, err = c.Flags.Archives.Open(t.url, t.recipients, t.mayCreate)
	}
	if err != nil { // the status, the doctor and the alerts report it like any other failure of an archive
		a = &node.Archive{Store: unusableStore{err}}
		a.Settings.URL = t.url
	}
	if a != nil {
		a = c.Complete(*a)
		a.Settings.Ready = p.settled
		a.Settings.Schedule = func() archive.Schedule { return *p.schedule.Load() }
	}
	p.archive.Store(a)
	if a != nil && p.current().URL.IsInherited() {
		c.Logger.Info("inherited the backup archive", "archive", t.url, "encrypted", a.Encrypt != nil,
			"from", string(p.current().URL.Source))
	}
}

// save writes the record if it has changed. A member that has never had a backup setting gets no file.
func (p *Policy) save(isFirst bool) {
	c := &p.config
	record := backuppolicy.Record{Policy: p.current(), Place: c.Place, HasMarkers: true}
	var err error
	switch {
	case record.Policy == backuppolicy.Policy{}:
	case record != p.saved:
		err = backuppolicy.Write(c.FS, c.Dir, record.Policy, c.Place)
	case isFirst:
		err = datadir.BackupPolicyFile.Heal(c.FS, c.Dir, func(error) {})
	}
	if err == nil {
		p.saved = record
	} else if !p.saveError {
		c.Logger.Warn("failed to record the backup settings; will retry", "error", err)
	}
	p.saveError = err != nil
}

// unusableStore fails each request, without retries.
type unusableStore struct{ cause error }

func (s unusableStore) Error() string { return s.cause.Error() }
func (unusableStore) Unwrap() error   { return fs.ErrPermission }

func (s unusableStore) Put(context.Context, string, []byte) error              { return s }
func (s unusableStore) Get(context.Context, string) ([]byte, error)            { return nil, s }
func (s unusableStore) List(context.Context, string, string) ([]string, error) { return nil, s }
func (s unusableStore) Delete(context.Context, string) error                   { return s }
