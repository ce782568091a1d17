package undo

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"text/tabwriter"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
)

const progressInterval = 50 * time.Millisecond

// errStop ends a scan or a watch early.
var errStop = errors.New("stop")

func (u *undo) listDeletes(ctx context.Context) error {
	found, err := u.findDeletes(ctx)
	if err != nil {
		return err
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
	times, _ := u.revisionTimes(ctx) // the list is useful without them
	for compacted := int64(0); ; {
		found := &deletions{
			Compacted: compacted, Deletes: []deletion{}, kubernetes: u.isKubernetes(), times: times,
			terminating: map[string]int64{}, namespaces: map[string]int64{},
		}
		if compacted >= now.GetRevision() {
			return found, nil
		}
		err := u.watchDeletes(ctx, found, now.GetRevision())
		if errors.Is(err, errStop) {
			found.flush()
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
		for wakeup.Sleep(ctx, progressInterval) {
			select {
			case progress <- struct{}{}:
			default:
			}
		}
	}()
	w := client.Watcher{Conn: u.cluster.Failover, Progress: progress, Request: &pb.WatchCreateRequest{
		Key: u.keys.key, RangeEnd: u.keys.end, StartRevision: found.Compacted + 1, Fragment: true, PrevKv: true,
	}}
	if !found.kubernetes { // in Kubernetes, a put starts the deletion of a pod or a namespace
		w.Request.Filters = []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NOPUT}
	}
	return w.Run(ctx, func(r *pb.WatchResponse) error {
		for _, e := range r.Events {
			if u.selects(e.Kv.GetKey()) {
				found.add(e)
			}
		}
		if w.Request.StartRevision > upTo && !r.Fragment {
			return errStop
		}
		return nil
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
		revisions := client.Itoa(d.Revision)
		if d.LastRevision > d.Revision {
			revisions += "-" + client.Itoa(d.LastRevision)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%q\t%s\n", revisions, seen, counted(d.Keys, "key"), d.FirstKey,
			strings.Join(append([]string{"--revision", client.Itoa(d.UndoRevision)}, u.namespaceFlag(d)...), " "))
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
		d := found.largest()
		fmt.Fprintf(w, "To restore the keys that existed before the largest delete, run\n  %s\n",
			u.commandLine(d.UndoRevision, append(u.namespaceFlag(d), "--only-deleted")...))
	}
	return w.Flush()
}

// namespaceFlag keeps the undo of a namespace's deletion from restoring what others have deleted since.
func (u *undo) namespaceFlag(d deletion) []string {
	if d.Namespace == "" || u.namespace != "" {
		return nil
	}
	return []string{"--namespace", cli.Quote(d.Namespace)}
}
