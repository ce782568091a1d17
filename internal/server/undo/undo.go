// Package undo reverts a key range in a running cluster, and searches its history for deletes. It is a client of etcd's
// API: Reader has its reads. It prints nothing.
//
// An undo copies the old state of the range to a temporary file (source.go, backup.go), compares that with the current
// state (plan.go), and writes the differences in transactions that compare each key's mod revision (apply.go). The plan
// contains the values, so no write depends on history that a compaction could discard.
package undo

import (
	"context"
	"time"

	"github.com/balsa-raft/balsa/internal/server/platform"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Options select the keys, and the state to which they return. Its fields are the flags of "balsa undo".
type Options struct {
	Keys      KeyRange
	Namespace string // if set, only the keys of this Kubernetes namespace

	// The target is a revision or a time. With a snapshot file or a data directory, the default is its newest revision.
	Revision int64
	Time     time.Time

	// From is an archive's URL, a snapshot file or a data directory. Without it, the cluster has the old state.
	From         string
	IdentityFile string // decrypts an archive
	History      string // selects one of an archive's
	AllowForeign bool   // accept a backup that is not provably this cluster's

	OnlyDeleted   bool // change no existing key
	IncludeLeased bool // also change locks, and keys that have a new lease

	// Program is the program's name, for errors that advise a command.
	Program string
	// Host has the network that reaches an archive.
	Host     platform.Env
	Progress interface {
		Show(text string)
		Clear()
	}
}

// Undo is one undo: Plan, and then perhaps Apply. The caller closes it.
type Undo struct {
	Options
	Report Report
	// ArchivedAt is the time of the target in an archive. It can be long before Options.Time.
	ArchivedAt time.Time

	conn      Conn
	reader    *Reader
	old       spool[kv.KeyValue] // the range at the target revision, in key order
	plan      spool[Change]
	unapplied spool[Change]
}

// New returns an Undo that has sent no request yet.
func New(conn Conn, o Options) *Undo { return &Undo{Options: o, conn: conn, reader: NewReader(conn)} }

// Plan compares the old state with the current one. It writes nothing.
func (u *Undo) Plan(ctx context.Context) error {
	if err := u.readSource(ctx); err != nil {
		return err
	}
	return u.makePlan(ctx)
}

// Changes visits the plan, in the order in which Apply writes it.
func (u *Undo) Changes(visit func(*Change) error) error { return u.plan.each(visit) }

// Unapplied visits the planned changes that Apply has not written.
func (u *Undo) Unapplied(visit func(*Change) error) error { return u.unapplied.each(visit) }

// Close removes the temporary files.
func (u *Undo) Close() {
	u.old.reset()
	u.plan.reset()
	u.unapplied.reset()
}
