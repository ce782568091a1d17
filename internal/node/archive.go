package node

import (
	"errors"
	"io"
	"time"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/archive/objstore"
	"github.com/balsa-raft/balsa/internal/base/abspath"
)

func DirStore(dir string) objstore.ObjectStore {
	return objstore.Export(objstore.NewDir(abspath.Of(dir)))
}

type Archive struct {
	Store        objstore.ObjectStore
	FullInterval time.Duration
	LogInterval  time.Duration
	Retention    time.Duration
	LogBytesMax  int64
	Encrypt      func(io.Writer) (io.WriteCloser, error)
	Decrypt      func(io.Reader) (io.Reader, error)

	Settings archive.Settings // of a server's archive
}

type ArchiveStatus = archive.Status

// Defaults of Archive.
const (
	DefaultFullInterval = 6 * time.Hour
	DefaultRetention    = 7 * 24 * time.Hour
)

// open returns the archive of a Host's group. Group zero selects the archive of a cluster started with Open.
func (a *Archive) open(group GroupID) (*archive.Archive, error) {
	switch {
	case a == nil || a.Store == nil:
		return nil, errors.New("balsa: Archive.Store is nil: set it, for example to a DirStore")
	case min(a.FullInterval, a.LogInterval, a.Retention) < 0 || a.LogBytesMax < 0:
		return nil, errors.New("balsa: the intervals and limits of an Archive cannot be negative")
	}
	o := a.Objects()
	if group != 0 {
		o.Prefix = archive.GroupPrefix(uint64(group))
	}
	return o, nil
}

// validate checks the settings. A nil Archive is valid.
func (a *Archive) validate() (err error) {
	if a != nil {
		_, err = a.open(0)
	}
	return err
}

// Objects returns the archive for operations that package balsa does not export. a must be valid.
func (a *Archive) Objects() *archive.Archive {
	o := archive.New(a.Store, a.Encrypt, a.Decrypt)
	o.Settings = a.Settings
	return o
}
