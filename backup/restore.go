package backup

import (
	"cmp"
	"fmt"
	"io"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/lifecycle/restore/detach"
	"github.com/balsa-raft/balsa/kv"
)

// RaiseDefault is by how much Restore raises the revision. At 10,000 writes a second it takes a day to get that
// far. The old cluster may have gone on for so long after the backup.
const RaiseDefault = 1_000_000_000

// RestoreOptions say how a store becomes that of a new cluster. The zero value is right if the new cluster has
// clients of the old one.
type RestoreOptions struct {
	// Raise is by how much the revision is raised; RaiseDefault if it is zero. Everything before the new revision
	// counts as compacted. So clients of the old cluster notice the change: a watch that goes on from an old
	// revision hears that it is compacted, and a cache is read anew, as Kubernetes does. Otherwise clients would
	// mistake new revisions for old ones.
	Raise int64
	// KeepRevisions keeps the revisions and the history as they are. It is for a copy that is to be compared, or
	// that no client of the old cluster will use.
	KeepRevisions bool
	// OpenDisk, if it is set, lets what was written be read back even if it does not fit in memory.
	OpenDisk OpenDisk
	// Progress, if it is set, is called now and then, first with how many bytes are written, and then with how
	// many of them have been read back. total is zero while it is unknown.
	Progress func(done, total int64)
}

// Restore creates the data directory of a member of a new cluster with the keys, leases and users of a store. The store
// is of no use afterwards. Before a member can start from the directory, what was written is read back and compared by
// HashKV. Info describes the new cluster's initial state. The leases get their full TTL again.
//
// config says which member of which cluster it is: see balsa.RestoreFolder, and server/bootstrap for a server's.
func Restore(config balsa.Config, store *kv.Store, o RestoreOptions) (Info, error) {
	if o.Raise = cmp.Or(o.Raise, RaiseDefault); o.KeepRevisions {
		o.Raise = 0
	}
	summary, err := detach.Store(store, o.Raise)
	if err != nil {
		return Info{}, err
	}
	want := Info{Kind: BalsaFolder}
	if err := want.describe(store); err != nil {
		return Info{}, err
	}
	write, err := store.Snapshot()
	if err != nil {
		return Info{}, err
	}
	p := progress{report: o.Progress}
	err = balsa.RestoreFolder(config, balsa.State{
		Write: func(w io.Writer) error { return write(io.MultiWriter(w, &p)) },
		Check: func(r io.Reader) error {
			p.total, p.done = p.done, 0
			return o.verify(io.TeeReader(r, &p), store.Size(), summary, want)
		},
	})
	if err != nil {
		return Info{}, err
	}
	want.Bytes = p.total
	return want, nil
}

// verify reads a snapshot, and compares it with what the store that wrote it had.
func (o *RestoreOptions) verify(snapshot io.Reader, size int64, summary detach.Summary, want Info) error {
	copied, _, err := o.OpenDisk.store("", size)
	if err != nil {
		return fmt.Errorf("backup: read back what was written: %w", err)
	}
	defer closeStore(copied)
	if err := copied.Restore(snapshot); err != nil {
		return fmt.Errorf("backup: read back what was written: %w", err)
	}
	got := Info{Kind: want.Kind}
	if err := got.describe(copied); err != nil {
		return err
	}
	if got != want {
		return fmt.Errorf("backup: verification failed: wrote %+v instead of %+v", got, want)
	}
	return summary.Compare(copied)
}

// progress counts the bytes that pass, and reports them after every progressBytes.
type progress struct {
	report            func(done, total int64)
	done, said, total int64
}

func (p *progress) Write(b []byte) (int, error) {
	p.done += int64(len(b))
	if p.report != nil && (p.done >= p.said+progressBytes || p.done < p.said || p.done == p.total) {
		p.said = p.done
		p.report(p.done, p.total)
	}
	return len(b), nil
}
