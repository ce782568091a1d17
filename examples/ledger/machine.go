package main

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"time"

	"go.etcd.io/bbolt"

	"github.com/balsa-raft/balsa"
)

// transfer is a command that moves money between two accounts. Its result is the reason for a rejection, or empty.
type transfer struct {
	ID       string // chosen by the client, so that a retried transfer is not applied twice
	From, To string
	Amount   int64
}

// bank is the account that all money comes from. Only it can go negative, so the sum of all accounts is zero.
const bank = "bank"

// The file's buckets. The applied index is written in the same transaction as the state that it describes.
var accounts, transfers, meta = []byte("accounts"), []byte("transfers"), []byte("place")

// ledger is the state machine. Its file is this member's only copy of the state: see balsa.OnDemandSnapshotter.
type ledger struct {
	dir string
	db  atomic.Pointer[bbolt.DB] // Restore replaces it while requests read
}

var _ balsa.OnDemandSnapshotter = (*ledger)(nil)

func open(dir string) (*ledger, error) {
	l := &ledger{dir: dir}
	db, err := openFile(filepath.Join(dir, "ledger.db"))
	l.db.Store(db)
	return l, err
}

func openFile(name string) (*bbolt.DB, error) {
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return nil, err
	}
	// Once the file outgrows its mmap, Apply must wait for snapshots in progress. A large mmap costs no memory.
	db, err := bbolt.Open(name, 0o600, &bbolt.Options{InitialMmapSize: 1 << 30, Timeout: time.Second})
	if err != nil {
		return nil, err
	}
	return db, db.Update(func(tx *bbolt.Tx) (err error) {
		for _, bucket := range [][]byte{accounts, transfers, meta} {
			_, failed := tx.CreateBucketIfNotExists(bucket)
			err = errors.Join(err, failed)
		}
		return err
	})
}

// Apply applies a whole batch of transfers in one transaction, which bbolt syncs. Balsa does not need that fsync: it
// reapplies what a crash loses. But without it bbolt's pages reach the disk in any order, and a power failure would
// corrupt the file instead of just losing the newest transactions.
func (l *ledger) Apply(batch iter.Seq[balsa.Entry[transfer, string]]) error {
	return l.db.Load().Update(func(tx *bbolt.Tx) error {
		var applied []byte
		for e := range batch {
			rejection, err := applyTransfer(tx.Bucket(accounts), tx.Bucket(transfers), e.Command)
			if err != nil {
				return err // a disk error: this member stops
			}
			e.Reply(rejection)
			applied = fmt.Append(nil, e.Index, " ", e.Term)
		}
		return tx.Bucket(meta).Put(meta, applied)
	})
}

func applyTransfer(book, history *bbolt.Bucket, t transfer) (rejection string, err error) {
	for _, name := range []string{t.ID, t.From, t.To} {
		if name == "" || len(name) > 100 { // bbolt has limits too, but its error would stop every member
			return "a transfer needs an id, from and to, each of 1 to 100 bytes", nil
		}
	}
	from, to := balance(book.Get([]byte(t.From))), balance(book.Get([]byte(t.To)))
	text := fmt.Sprintf("%q %q %d", t.From, t.To, t.Amount)
	switch before := history.Get([]byte(t.ID)); {
	case string(before) == text:
		return "", nil
	case before != nil:
		return "another transfer has this id", nil
	case t.Amount <= 0 || t.From == t.To || from-t.Amount > from || to+t.Amount < to:
		return "invalid amount or accounts", nil
	case t.From != bank && from < t.Amount:
		return fmt.Sprintf("%s has only %d", t.From, from), nil
	}
	return "", errors.Join(history.Put([]byte(t.ID), []byte(text)),
		book.Put([]byte(t.From), fmt.Append(nil, from-t.Amount)), book.Put([]byte(t.To), fmt.Append(nil, to+t.Amount)))
}

// balance parses a stored balance. An unknown account has a balance of zero.
func balance(text []byte) int64 {
	n, _ := strconv.ParseInt(string(text), 10, 64)
	return n
}

// balances returns a consistent view of all accounts.
func (l *ledger) balances() (map[string]int64, error) {
	all := map[string]int64{}
	return all, l.db.Load().View(func(tx *bbolt.Tx) error {
		return tx.Bucket(accounts).ForEach(func(name, text []byte) error {
			all[string(name)] = balance(text)
			return nil
		})
	})
}

func (l *ledger) Applied() (i balsa.Index, t balsa.Term, err error) {
	err = l.db.Load().View(func(tx *bbolt.Tx) error {
		if applied := tx.Bucket(meta).Get(meta); applied != nil {
			_, err = fmt.Sscan(string(applied), &i, &t)
		}
		return err
	})
	return i, t, err
}

// Sync makes the file's directory entry durable. Its contents already are.
func (l *ledger) Sync() error {
	dir, err := os.Open(l.dir)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// KeepsAlone lets Balsa compact its log without a second copy of the file.
func (l *ledger) KeepsAlone() (stateBytes int64, yes bool) {
	err := l.db.Load().View(func(tx *bbolt.Tx) error { stateBytes = tx.Size(); return nil })
	return stateBytes, err == nil
}

// Snapshot starts a read transaction, which keeps seeing the current state while Apply continues.
func (l *ledger) Snapshot() (func(io.Writer) error, error) {
	tx, err := l.db.Load().Begin(false)
	return func(w io.Writer) error {
		_, err := tx.WriteTo(w)
		return errors.Join(err, tx.Rollback())
	}, err
}

// Restore writes a new file, syncs it once it is complete, and renames it over the old one. A crash before that leaves
// the old state.
func (l *ledger) Restore(r io.Reader) error {
	name := filepath.Join(l.dir, "received.db")
	file, err := os.OpenFile(name, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, r)
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	db, err := openFile(name)
	if err != nil {
		return err
	}
	go l.db.Swap(db).Close() // it waits for snapshots that are still being written
	return os.Rename(name, filepath.Join(l.dir, "ledger.db"))
}

// Close closes the file. Balsa does not call it.
func (l *ledger) Close() error { return l.db.Load().Close() }
