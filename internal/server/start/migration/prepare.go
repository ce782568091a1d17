package migration

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs"
)

// preparation loads this member's db into a store, in the background.
type preparation struct {
	cancel context.CancelFunc
	done   chan struct{}
	store  *kv.Store // set with err before done is closed
	err    error
}

func (m *member) prepare(ctx context.Context) *preparation {
	ctx, cancel := context.WithCancel(ctx)
	p := &preparation{cancel: cancel, done: make(chan struct{})}
	go func() {
		defer signal(m.peers.changed)
		defer close(p.done)
		start := time.Now()
		m.Logger.Info("converting etcd's db", "bytes", m.etcd.Bytes, "revision", m.etcd.Revision)
		p.store, p.err = m.load(ctx)
		if p.err == nil {
			m.Logger.Info("converted etcd's db", "took", time.Since(start).String())
			m.setPrepared(true)
		}
	}()
	return p
}

func (m *member) load(ctx context.Context) (*kv.Store, error) {
	if err := osfile.RemoveAll(m.files.work("prepared")); err != nil {
		return nil, err
	}
	disk, err := m.OpenStoreAt(m.files.work("prepared"))
	if err != nil {
		return nil, err
	}
	l := kv.NewLoader(disk, m.StoreCacheBytes, m.etcd.Compacted)
	store, err := m.etcd.Load(ctx, l, func(done, total int64) {
		if m.Progress != nil {
			m.Progress(balsa.Progress{Phase: host.RestoringSnapshot, Done: done, Total: total})
		}
	})
	if err != nil {
		l.Abort()
		return nil, errors.Join(err, disk.Close())
	}
	return store, store.Sync() // now, and not while writes are paused
}

func (p *preparation) isDone() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// close stops the preparation, and syncs and closes its store.
func (p *preparation) close() error {
	if p == nil {
		return nil
	}
	p.cancel()
	<-p.done
	if p.store == nil {
		return nil
	}
	store := p.store
	p.store = nil
	return store.Close()
}

// errCorruptAlarm is the error for a cluster whose members may have different data.
var errCorruptAlarm = fatal("etcd has raised the alarm CORRUPT, so its members may have different data: " +
	"restore a snapshot of a good member with \"balsa snapshot restore\", or resolve the alarm under etcd")

// catchUp applies the entries of the best log that a prepared store is missing. After an error the store is unusable.
func (m *member) catchUp(ctx context.Context, store *kv.Store, best status) error {
	replay, applied := m.etcd.Replay(store), m.etcd.Index
	replay.HashPassword = m.hashPassword
	// The entries are applied with Balsa's semantics, so the result is compared with etcd's.
	verify := func() error {
		got := etcddata.Summary{Index: applied, AuthRevision: max(int64(store.Auth().Revision()), 1)}
		want := best.DB
		want.AuthRevision = max(want.AuthRevision, 1)
		got.Revision, got.Compacted = store.Revision()
		if applied == want.Index && got != want {
			return fmt.Errorf("%w: this member has %+v, and member %x has %+v", errCannotCatchUp, got,
				best.Log.Member, want)
		}
		return nil
	}
	visit := func(e etcddata.Entry) error {
		applied++
		if e.Index != applied {
			return fmt.Errorf("%w: got entry %d instead of %d", errCannotCatchUp, e.Index, applied)
		}
		if err := replay.Apply([]etcddata.Entry{e}); err != nil {
			return fatal("%v", err)
		}
		return errors.Join(verify(), ctx.Err())
	}
	var err error
	if best.Log.Member == m.log.Member {
		best.DB = etcddata.Summary{} // it is the source of the store
		err = m.etcd.Entries(applied, visit)
	} else {
		if err := verify(); err != nil {
			return err
		}
		r := request{Op: opEntries, To: best.Log.Member, After: applied}
		_, err = m.call(ctx, m.peers.view()[r.To].address(), r, visit)
	}
	switch {
	case err != nil:
		return err
	case applied < best.Log.LastIndex:
		return fmt.Errorf("%w: got the entries up to %d instead of %d", errCannotCatchUp, applied, best.Log.LastIndex)
	case replay.Corrupt():
		return errCorruptAlarm
	}
	return nil
}

func (m *member) hashPassword(password string) ([]byte, error) {
	const significantBytes = 72 // the bcrypt of etcd 3.4 ignores the rest, and this one would reject it
	significant := password[:min(len(password), significantBytes)]
	return bcrypt.GenerateFromPassword([]byte(significant), cmp.Or(m.BcryptCost, bcrypt.DefaultCost))
}

// seal gives the store the members' attributes, and the position at which Balsa's log starts.
func seal(store *kv.Store, start etcddata.Log) error {
	return store.Apply(func(yield func(balsa.Entry[kv.Command, kv.Response]) bool) {
		for _, m := range start.Members {
			c := kv.Command{Publish: &kv.MemberAttributes{ID: m.ID, Name: m.Name, ClientURLs: m.ClientURLs}}
			if len(m.ClientURLs) > 0 && !yield(balsa.NewEntry[kv.Command, kv.Response](0, 0, c, nil)) {
				return
			}
			c = kv.Command{PeerURLs: &kv.MemberPeerURLs{ID: m.ID, URLs: m.PeerURLs}}
			if len(m.PeerURLs) > 1 && !yield(balsa.NewEntry[kv.Command, kv.Response](0, 0, c, nil)) {
				return
			}
		}
		// A Caller raises the feature level, which must not wait for members that still run etcd.
		last := kv.Command{Forget: &kv.ForgetMember{}, Caller: &auth.Caller{}}
		yield(balsa.NewEntry[kv.Command, kv.Response](balsa.Index(start.LastIndex), balsa.Term(start.Term), last, nil))
	})
}

// moveStore moves the closed store into the future data directory.
func (m *member) moveStore() error {
	return datadir.Rename(vfs.OS(), m.files.work("prepared"), filepath.Join(m.files.work("new"), datadir.StoreDir))
}
