package undo

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const (
	// deletesMax is how many revisions are listed. Beyond it the oldest are dropped, except for the largest.
	deletesMax       = 20
	progressInterval = 50 * time.Millisecond
)

// errStop ends a scan or a watch early.
var errStop = errors.New("stop")

// deletion is a revision that deleted keys in the range.
type deletion struct {
	Revision int64     `json:"revision"`
	Time     time.Time `json:"time,omitzero"`
	Keys     int64     `json:"keys"`
	FirstKey []byte    `json:"first_key"`
}

// deletions are what the cluster's history has of them, oldest first.
type deletions struct {
	Compacted int64      `json:"compact_revision"`
	Omitted   int64      `json:"omitted"`
	Deletes   []deletion `json:"deletes"`
}

func (u *undo) listDeletes(ctx context.Context) error {
	found, err := u.findDeletes(ctx)
	if err != nil {
		return err
	}
	members, _ := u.revisionTimes(ctx) // the list is useful without times
	for _, samples := range members {
		for i, d := range found.Deletes {
			if t := samples.TimeOf(d.Revision); !t.IsZero() && (d.Time.IsZero() || t.Before(d.Time)) {
				found.Deletes[i].Time = t
			}
		}
	}
	if u.isJSON() {
		return json.NewEncoder(u.app.Stdout).Encode(found)
	}
	return u.printDeletes(found)
}

func (u *undo) findDeletes(ctx context.Context) (*deletions, error) {
	now, err := u.cluster.header(ctx, u.keys)
	if err != nil {
		return nil, err
	}
	for compacted := int64(0); ; {
		found := &deletions{Compacted: compacted, Deletes: []deletion{}}
		if compacted >= now.GetRevision() {
			return found, nil
		}
		err := u.watchDeletes(ctx, found, now.GetRevision())
		if errors.Is(err, errStop) {
			return found, nil
		}
		var canceled *client.CanceledError
		if !errors.As(err, &canceled) || canceled.Response.CompactRevision <= compacted {
			return nil, err
		}
		compacted = canceled.Response.CompactRevision
	}
}

// watchDeletes adds the deletes up to a revision, and then returns errStop.
func (u *undo) watchDeletes(ctx context.Context, found *deletions, upTo int64) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// Only a progress notification shows that no more events follow, and a watch that is behind gets none.
	progress := make(chan struct{})
	go func() {
		for cli.Sleep(ctx, progressInterval) {
			select {
			case progress <- struct{}{}:
			default:
			}
		}
	}()
	w := client.Watcher{Conn: u.cluster.Failover, Progress: progress, Request: &pb.WatchCreateRequest{
		Key: u.keys.key, RangeEnd: u.keys.end, StartRevision: found.Compacted + 1, Fragment: true,
		Filters: []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NOPUT},
	}}
	return w.Run(ctx, func(r *pb.WatchResponse) error {
		for _, e := range r.Events {
			found.add(e.Kv.GetModRevision(), e.Kv.GetKey())
		}
		if w.Request.StartRevision > upTo && !r.Fragment {
			return errStop
		}
		return nil
	})
}

func (d *deletions) add(revision int64, key []byte) {
	if n := len(d.Deletes); n > 0 && d.Deletes[n-1].Revision == revision {
		d.Deletes[n-1].Keys++
		return
	}
	if len(d.Deletes) == deletesMax {
		// Routine deletes and lease expiry would otherwise push the accident off the list.
		drop := 0
		if d.largest().Revision == d.Deletes[0].Revision {
			drop = 1
		}
		d.Deletes = slices.Delete(d.Deletes, drop, drop+1)
		d.Omitted++
	}
	d.Deletes = append(d.Deletes, deletion{Revision: revision, Keys: 1, FirstKey: key})
}

func (d *deletions) largest() deletion {
	return slices.MaxFunc(d.Deletes, func(a, b deletion) int {
		return cmp.Or(cmp.Compare(a.Keys, b.Keys), cmp.Compare(a.Revision, b.Revision))
	})
}

func (u *undo) printDeletes(found *deletions) error {
	w := tabwriter.NewWriter(u.app.Stdout, 0, 0, 2, ' ', 0)
	if len(found.Deletes) == 0 {
		fmt.Fprintf(w, "The cluster's history has no deletes in this range.%s\n", u.prefixHint())
	} else {
		fmt.Fprintln(w, "REVISION\tSEEN AT\tDELETED\tFIRST KEY\tUNDO WITH")
	}
	for _, d := range found.Deletes {
		seen := "unknown"
		if !d.Time.IsZero() {
			seen = d.Time.Format(time.RFC3339)
		}
		fmt.Fprintf(w, "%d\t%s\t%s\t%q\t--revision %d\n", d.Revision, seen, counted(d.Keys, "key"), d.FirstKey,
			d.Revision-1)
	}
	if found.Omitted > 0 {
		fmt.Fprintf(w, "Not listed: %s. Select a smaller range, or use --time.\n",
			counted(found.Omitted, "older delete"))
	}
	if found.Compacted > 0 {
		fmt.Fprintf(w, "History before revision %d is compacted. For an older state,\n%s.\n", found.Compacted,
			backupAdvice)
	}
	if len(found.Deletes) > 0 {
		fmt.Fprintf(w, "To restore the keys that existed before the largest delete, run\n  %s\n",
			u.commandLine(found.largest().Revision-1, "--only-deleted"))
	}
	return w.Flush()
}
