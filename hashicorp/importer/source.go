package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"reflect"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// source is the data directory of one old server.
type source struct {
	id  raft.ServerID
	dir string

	// Set by discover.
	cleanups []func() error
	log      *logStore
	snapshot snapshot // the newest; zero if there is none

	// Set by scan.
	last    position
	servers []raft.Server // the latest configuration, committed or not
}

func (s *source) String() string { return fmt.Sprintf("server %q (%s)", s.id, s.dir) }

func (s *source) wrap(err error) error { return fmt.Errorf("%v: %w", s, err) }

func (s *source) open(ctx context.Context) error {
	if err := s.discover(ctx, s.dir, 0); err != nil {
		return err
	}
	if s.log == nil {
		return errors.New("found no raft-boltdb file and no raft-wal directory: use the directory that contains " +
			"both the log and the snapshots")
	}
	if err := s.snapshot.readMeta(); err != nil {
		return err
	}
	return s.scan(ctx)
}

func (s *source) close() {
	for i := len(s.cleanups) - 1; i >= 0; i-- {
		s.cleanups[i]()
	}
}

// begin starts a read transaction, which lasts until the source is closed.
func (s *source) begin(db *bbolt.DB) (*bbolt.Tx, error) {
	s.cleanups = append(s.cleanups, db.Close)
	tx, err := db.Begin(false)
	if err == nil {
		s.cleanups = append(s.cleanups, tx.Rollback)
	}
	return tx, err
}

// scan finds the last entry and the latest configuration, and checks that the log continues the snapshot.
func (s *source) scan(ctx context.Context) error {
	base := s.snapshot.position
	s.last, s.servers = base, s.snapshot.meta.Configuration.Servers
	diverged := false
	err := s.log.each(ctx, func(e *raft.Log) (err error) {
		switch {
		case e.Index <= base.index:
			diverged = e.Index == base.index && e.Term != base.term
			return nil
		case s.last == base && e.Term < base.term:
			return nil // an uncommitted suffix from before the snapshot was installed
		case e.Index != s.last.index+1:
			return corrupt("gap in the log: entries %d to %d are in neither the log nor a snapshot",
				s.last.index+1, e.Index-1)
		case diverged || e.Term < s.last.term:
			return corrupt("entry %d of term %d does not follow from the entry before it", e.Index, e.Term)
		}
		s.last = positionOf(e)
		switch e.Type {
		case raft.LogCommand, raft.LogNoop, raft.LogBarrier:
		case raft.LogConfiguration:
			s.servers, err = decodeServers(e)
		case raft.LogAddPeerDeprecated, raft.LogRemovePeerDeprecated:
			s.servers = nil
		default:
			err = corrupt("entry %d has the unknown type %d", e.Index, e.Type)
		}
		return err
	})
	switch {
	case err != nil:
		return err
	case s.last.index == 0:
		// It may have lost its disk, so it must not count towards the quorum.
		return errors.New("it has no entries and no snapshot: remove it from Config.From")
	case len(s.servers) == 0:
		return errors.New("it has no configuration with server IDs: upgrade the old cluster to Raft protocol " +
			"version 3, and take a snapshot")
	}
	return nil
}

// replay calls fsm as hashicorp/raft would on a server that starts and becomes the leader.
func (s *source) replay(ctx context.Context, fsm raft.FSM) error {
	if err := s.snapshot.restore(ctx, fsm); err != nil {
		return err
	}
	batching, _ := fsm.(raft.BatchingFSM)
	store, _ := fsm.(raft.ConfigurationStore)
	return s.log.each(ctx, func(e *raft.Log) error {
		switch {
		case e.Index <= s.snapshot.index || e.Index > s.last.index:
		case e.Type != raft.LogCommand && e.Type != raft.LogConfiguration:
		case batching != nil:
			batching.ApplyBatch([]*raft.Log{e})
		case e.Type == raft.LogCommand:
			fsm.Apply(e)
		case store != nil:
			store.StoreConfiguration(e.Index, raft.DecodeConfiguration(e.Data))
		}
		return nil
	})
}

func decodeServers(e *raft.Log) ([]raft.Server, error) {
	var c raft.Configuration
	if err := decodeMsgpack(e.Data, &c); err != nil {
		return nil, corrupt("configuration entry %d: %v", e.Index, err)
	}
	return c.Servers, nil
}

// logStore is a read-only log, in a file or in a store.
type logStore struct {
	path   string
	file   fs.FileInfo
	store  raft.LogStore
	empty  bool
	torn   bool // entries may be missing at the end
	cursor func() cursor
}

func (l *logStore) isSame(other *logStore) bool {
	if l.store != nil {
		return reflect.ValueOf(l.store).Comparable() && l.store == other.store
	}
	return os.SameFile(l.file, other.file)
}

// cursor returns the next entry in index order, or nil at the end. The caller owns the entry.
type cursor func() (*raft.Log, error)

func (l *logStore) each(ctx context.Context, visit func(*raft.Log) error) error {
	for next := l.cursor(); ctx.Err() == nil; {
		e, err := next()
		if e == nil || err != nil {
			return err
		}
		if err := visit(e); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// position identifies a log entry.
type position struct{ term, index uint64 }

func positionOf(e *raft.Log) position { return position{e.Term, e.Index} }

func (p position) compare(q position) int {
	return cmp.Or(cmp.Compare(p.term, q.term), cmp.Compare(p.index, q.index))
}

// conflicts reports whether the term would decrease from p to q, which is impossible in a Raft log.
func (p position) conflicts(q position) bool { return p.index <= q.index && p.term > q.term }
