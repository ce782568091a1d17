package directory

import (
	"cmp"
	"errors"
	"io"

	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
)

// InterruptibleReader reads until Interrupted returns an error.
type InterruptibleReader struct {
	From        io.Reader
	Interrupted func() error
	Err         error // the error from Interrupted, once a Read has returned it
}

// Read implements io.Reader.
func (r *InterruptibleReader) Read(b []byte) (int, error) {
	r.Err = cmp.Or(r.Err, r.Interrupted())
	if r.Err != nil {
		return 0, r.Err
	}
	return r.From.Read(b)
}

// VerifySnapshot is Store.Verify, but can be interrupted.
func VerifySnapshot(in *snapshot.Store, m snapshot.Meta, interrupted func() error) error {
	r, err := in.Read(m)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, &InterruptibleReader{From: r, Interrupted: interrupted})
	return errors.Join(err, r.Close())
}

// EntryOf returns the entry by which the checkpoint of a snapshot is named.
func EntryOf(m snapshot.Meta) checkpoint.Entry {
	return checkpoint.Entry{Group: m.Group, Index: m.Index, Term: m.Term}
}
