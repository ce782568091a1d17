package backup

import (
	"fmt"
	"io"

	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/offline/restore/detach"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// RestoreOptions configure Restore. The zero value is correct if clients of the old cluster will use the new one.
type RestoreOptions struct {
	// Raise is the least amount by which the revision grows. When its servers start, the new cluster raises the
	// revision above all that clients may have seen, and marks the earlier ones as compacted. So a watch that resumes
	// from an old revision fails, and caches such as Kubernetes' are reloaded.
	Raise int64
	// KeepLeases lets clients renew the old leases. Otherwise those end, and their keys expire after one TTL. If the
	// backup lacks the key of a lock, its holder would go on while another client gets the lock.
	KeepLeases bool
	// KeepRevisions makes an exact copy, with the revisions, the history and the leases. Use it for a copy that will be
	// compared with the original, or that no client of the old cluster will use.
	KeepRevisions bool
	// OpenDisk, if set, allows verifying restored data that does not fit in memory.
	OpenDisk OpenDisk
	// Progress, if set, is called periodically, first with the bytes written, and then with the bytes read back. total
	// is zero while it is unknown.
	Progress func(done, total int64)
}

// Restore creates the data directory of a member of a new cluster with the keys, leases and users of a store. The store
// must not be used afterwards. Before a member can start from the directory, the data is read back and verified with
// HashKV. Info describes the new cluster's initial state, before a server has raised its revision.
//
// config identifies the member and its cluster: see settings.Settings.BootstrapConfig.
func Restore(config node.Config, store *kv.Store, o RestoreOptions) (Info, error) {
	history := detach.History{Raise: o.Raise, KeepLeases: o.KeepLeases, IsExactCopy: o.KeepRevisions}
	summary, err := detach.Store(store, history)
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
	err = node.InitDataDir(config, node.InitialState{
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

// verify loads a snapshot, and compares it with the store that wrote it.
func (o *RestoreOptions) verify(snapshot io.Reader, size int64, summary detach.Summary, want Info) error {
	copied, err := o.OpenDisk.store("", size)
	if err != nil {
		return fmt.Errorf("backup: read back what was written: %w", err)
	}
	defer CloseStore(copied)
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

// progress is an io.Writer that counts bytes, and reports the count every progressBytes.
type progress struct {
	report                func(done, total int64)
	done, reported, total int64
}

func (p *progress) Write(b []byte) (int, error) {
	p.done += int64(len(b))
	if p.report != nil && (p.done >= p.reported+progressBytes || p.done < p.reported || p.done == p.total) {
		p.reported = p.done
		p.report(p.done, p.total)
	}
	return len(b), nil
}
