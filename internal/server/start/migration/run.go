package migration

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/server/listener/waiting"
	"github.com/balsa-raft/balsa/internal/server/memberdir"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs"
)

// Config describes the server that is started on etcd's data directory.
type Config struct {
	*settings.Settings // with ForceNew, this member becomes the only one
	settings.Deps
	Ports *waiting.Ports
	// EtcdWALDir is etcd's --wal-dir. With a configuration file etcd ignores the flag, and Balsa does not.
	EtcdWALDir string
	// OpenStoreAt opens an empty store in a directory, which the initial member then moves into Dir.
	OpenStoreAt func(dir string) (kv.Disk, error)
}

// fatal returns an error that a restart does not fix. Its text says what does.
func fatal(format string, args ...any) error {
	return condition.Invalidf(format, args...)
}

// report publishes which members this member waits for.
func (m *member) report(message, members string) {
	text, attributes := message, []any(nil)
	if members != "" {
		text, attributes = message+": "+members, []any{"waiting-for", members}
	}
	if m.waiter.Wait(condition.Migrating, text) {
		m.Logger.Info(message, attributes...)
	}
}

// Run makes c.Dir a Balsa data directory. It waits for the other members as long as it takes. Until a majority of them
// is swapped, it modifies none of etcd's files. The caller holds the directory's lock.
//
// If a member of Balsa is in member/ beside restored files of etcd, Run only sets that member aside. The caller then
// holds the wrong lock for a migration, and has to inspect the directory again.
func Run(ctx context.Context, c Config) error {
	given := layout{dir: c.Dir, walDir: c.EtcdWALDir, ownWAL: c.WALDir}
	files := given
	files.walDir = memberdir.EtcdWALDir(c.Dir, c.EtcdWALDir)
	c.EtcdWALDir = files.walDir
	lock, err := files.lock()
	if err != nil {
		return err
	}
	defer lock.Close()
	if !files.isCommitted() {
		memberDir, err := datadir.MemberDir(vfs.OS(), c.Dir)
		if err != nil {
			return err
		}
		if name, err := given.dirs().SetAsideAll(); err != nil {
			return err
		} else if name != "" {
			c.Logger.Warn("found a restored snapshot in member/; moved the previous data aside", "directory", name)
			if memberDir != c.Dir {
				return nil
			}
		}
		if err := files.checkWALDirEmpty(); err != nil {
			return err
		}
		// The marker of a member that was set aside would send the new files through the data directory.
		if err := datadir.SetMarker(vfs.OS(), filepath.Join(c.Dir, datadir.MoveName), false); err != nil {
			return err
		}
		if err := convert(ctx, c, files); err != nil {
			return files.adviseRollback(err)
		}
	}
	if err := files.finish(); err != nil {
		return err
	}
	c.Logger.Info("converted etcd's data directory", "data-dir", c.Dir, "etcd-files", KeptName)
	return nil
}

func convert(ctx context.Context, c Config, files layout) (err error) {
	m := &member{Config: c, files: files, peers: peers{changed: make(chan struct{}, 1), all: map[uint64]peer{}}}
	m.etcd, err = openEtcd(ctx, c)
	if err != nil {
		return err
	}
	defer m.etcd.Close() // after the fence
	if err := errors.Join(m.read(), c.Ports.Bind()); err != nil {
		return err
	}
	ctx, m.fail = context.WithCancelCause(ctx)
	m.waiter = c.Ports.NewWaiter(ctx)
	defer func() { m.fail(nil); m.waiter.ClosePeers(); m.tasks.Wait() }()
	m.waiter.Wait(condition.Migrating, "converting etcd's data directory")
	if !c.ForceNew {
		// The caller reports an error, and retries.
		if err := m.waiter.ServePeers(func(conn net.Conn) { _ = m.serve(ctx, conn) }); err != nil {
			return err
		}
	}
	m.watch(ctx, m.log.Members)
	if err := m.await(ctx); err != nil {
		return err
	}
	return files.commit()
}

// openEtcd opens etcd's files once etcd has exited.
func openEtcd(ctx context.Context, c Config) (*etcddata.Dir, error) {
	for attempt := 0; ctx.Err() == nil; attempt++ {
		d, err := etcddata.OpenDir(c.Dir, c.EtcdWALDir)
		switch {
		case err == nil:
			return d, nil
		case !errors.Is(err, etcddata.ErrInUse):
			return nil, unreadable(c.Dir, err)
		case attempt%30 == 0:
			c.Logger.Warn("waiting for etcd to exit; it still uses the data directory", "data-dir", c.Dir)
		}
	}
	return nil, ctx.Err()
}

func unreadable(dir string, err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return fatal("cannot convert etcd's data directory %s: %v", dir, err)
	}
	rejoin := remedy.Do(remedy.Rejoin,
		"If the other members already serve as Balsa, move %s aside instead, and start this server with --join", dir)
	return fatal("cannot convert etcd's data directory %s: %v. %w", dir, err, rejoin.Err())
}

// read reads this member's state, and rejects one that cannot be converted.
func (m *member) read() (err error) {
	m.log, err = m.etcd.Log()
	if err != nil {
		return unreadable(m.Dir, err)
	}
	self := slices.IndexFunc(m.log.Members, func(o etcddata.Member) bool { return o.ID == m.log.Member })
	if m.ForceNew && self >= 0 {
		m.log.Members, m.log.Voters = m.log.Members[self:self+1], [][]uint64{{m.log.Member}}
		m.log.Members[0].IsLearner = false
	}
	switch {
	case m.etcd.Corrupt():
		return errCorruptAlarm
	case len(m.log.Members) == 0 || m.log.Cluster == 0:
		return fatal("etcd has not stored any members in %s: empty that directory, and start "+
			"again", m.Dir)
	}
	if m.log.V2Keys {
		m.Logger.Warn("etcd has keys of the v2 API, which Balsa does not convert")
	}
	m.Logger.Info("found etcd's data directory", "data-dir", m.Dir, "etcd-version", m.etcd.Version,
		"cluster-id", fmt.Sprintf("%x", m.log.Cluster), "member-id", fmt.Sprintf("%x", m.log.Member),
		"members", len(m.log.Members), "last-index", m.log.LastIndex)
	m.vote, err = m.files.readVote()
	if m.ForceNew {
		// Otherwise this member could wait for an initial member among the members that it has given up.
		m.vote = vote{}
	}
	return err
}
