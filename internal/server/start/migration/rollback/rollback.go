// Package rollback is the logic of "balsa migrate rollback". It chooses the data that etcd gets, decides whether the
// leases end, and has etcd's own etcdutl build the new files. migration.RollBack moves them into place.
package rollback

import (
	"context"
	"errors"

	"github.com/balsa-raft/balsa/internal/base/badinput"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/server/memberdir"
	"github.com/balsa-raft/balsa/internal/server/offline"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/server/start/migration"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs"
)

// defaultPeerURL is etcd's default for --initial-advertise-peer-urls.
const defaultPeerURL = "http://localhost:2380"

// Options describe the rollback of one member.
type Options struct {
	Settings settings.Settings
	EtcdWAL  string // etcd's --wal-dir, if it has one
	// From, if set, is a snapshot file that all members take in place of their own data.
	From string
	// KeepLeases lets clients renew the leases of From, even if that may lack writes.
	KeepLeases bool
	Bump       int64  // what to add to the revision
	Etcdutl    string // the program of the etcd that is to run

	// OnRead gets the description of From.
	OnRead func(backup.Info)
	// OnDone gets the text for the operator once the directory is etcd's. Run may still fail to remove temporary files.
	OnDone func(result string)
}

type rollback struct {
	offline.Env
	Options
	reached int64 // the directory's revision, if it is readable
}

// Run turns a stopped member's data directory into etcd's. After a crash it is called again.
func Run(ctx context.Context, env offline.Env, o Options) error {
	r := &rollback{Env: env, Options: o}
	if len(r.Settings.PeerURLs) == 0 { // the loader drops the default for a member with data
		r.Settings.PeerURLs = []string{defaultPeerURL}
	}
	dir := r.Settings.Dir
	state, err := memberdir.Inspect(dir, r.EtcdWAL)
	switch {
	case err != nil:
		return err
	case state.Kind == datadir.Empty && r.From == "":
		return badinput.Errorf("%s has no data of a member: pass the member's --data-dir, or --from", dir)
	case datadir.IsNested(vfs.OS(), dir) && state.Dir == dir && state.BlocksEtcd:
		return badinput.Errorf("%s is the member/ of a data directory: pass its parent, as etcd needs it", dir)
	case r.Bump <= 0:
		return badinput.Errorf("--bump-revision must be positive")
	case state.Kind == datadir.Empty, state.Kind == datadir.Etcd, state.Kind == datadir.RollingBack:
		if etcd, err := etcddata.OpenDir(dir, r.EtcdWAL); err == nil {
			r.reached = etcd.Revision
			etcd.Close()
		}
		return r.install(ctx, nil, state)
	}
	return offline.WithDir(ctx, env, dir, dir, func(d *offline.Dir) error { return r.install(ctx, d, state) })
}

// install replaces the data directory with etcd's. d is the locked directory, or nil if it has no Balsa member.
func (r *rollback) install(ctx context.Context, d *offline.Dir, state datadir.State) error {
	var report recovery.Report
	var s *offline.Salvaged
	var err error
	if d != nil {
		if report, s, err = d.Read(); s != nil {
			defer s.Close()
			r.reached, _ = s.Store.Revision()
		}
	}
	var build func(dir string) (string, error)
	// A quorum with identical data has every acknowledged write, but only if none of its members has lost data.
	isUsable := state.Kind == datadir.Usable || state.Kind == datadir.Pending || state.Kind == datadir.Moving
	switch intact := err == nil && isUsable && !state.Replacing; {
	case r.From != "":
		var whole *kv.Store
		if intact && s != nil && hasEveryWrite(report) {
			whole = s.Store
		}
		build = func(dir string) (string, error) { return r.buildFromFile(ctx, dir, report, whole) }
	case d == nil, intact && report.Migrated: // it has never served as Balsa
	case intact && s != nil && len(s.Losses.Summary()) == 0:
		build = func(dir string) (string, error) { return r.buildFromMember(ctx, dir, report, s.Store) }
	default:
		return errors.Join(err, badinput.Errorf("%s may lack acknowledged writes: save another member's data with "+
			`"balsa data salvage", and pass that file in --from on all hosts`, state.Dir))
	}
	result, err := migration.RollBack(r.Settings.Dir, r.EtcdWAL, build)
	if err == nil {
		err = offline.RestoreOwner(r.Settings.Dir, r.EtcdWAL)
	}
	if err == nil {
		r.OnDone(result)
	}
	return err
}
