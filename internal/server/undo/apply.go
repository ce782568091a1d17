package undo

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// A transaction has at most this size, which fits a server's defaults. Servers do not report their limits, so the
// writer lowers its own when a transaction is rejected.
const (
	txnOpsMax   = 128
	txnBytesMax = 1 << 20
)

// writer applies a plan in batches. Retrying a batch with an unknown outcome is safe: if it was applied, its compares
// fail, and reconcile finds that the keys have their target state.
type writer struct {
	*Undo
	opsMax, bytesMax int
}

// Apply writes the plan. It overwrites no key that has changed since Plan: see Unapplied. If Report.UndoRevision is
// zero after an error, nothing was written.
func (u *Undo) Apply(ctx context.Context) error {
	// Going back to the preview's revision would also revert what clients wrote while the prompt was open.
	before, err := u.reader.Header(ctx, u.Keys)
	if err != nil {
		return err
	}
	u.Report.UndoRevision = before.GetRevision()
	w := &writer{u, txnOpsMax, txnBytesMax}
	defer u.Progress.Clear()
	var batch []*Change
	size := 0
	err = u.plan.each(func(c *Change) error {
		if c.Action == ActionSkip {
			return nil
		}
		if len(batch) >= w.opsMax || size+sizeOf(c) > w.bytesMax {
			if err := w.write(ctx, batch); err != nil {
				return err
			}
			batch, size = nil, 0
			u.Progress.Show(fmt.Sprintf("applying: %d of %d", u.Report.Applied, u.Report.Writes()))
		}
		batch, size = append(batch, c), size+sizeOf(c)
		return nil
	})
	if err != nil {
		return err
	}
	return w.write(ctx, batch)
}

func sizeOf(batch ...*Change) (size int) {
	const overhead = 48
	for _, c := range batch {
		size += 2*len(c.Key) + len(c.Value) + overhead
	}
	return size
}

func (w *writer) write(ctx context.Context, batch []*Change) (err error) {
	for len(batch) > 0 && err == nil {
		var response *pb.TxnResponse
		if response, err = w.reader.txn(ctx, guardedTxn(batch)); err != nil {
			return w.split(ctx, batch, err)
		}
		if response.Succeeded {
			w.Report.Applied += int64(len(batch))
			return nil
		}
		batch, err = w.reconcile(ctx, batch)
	}
	return err
}

// split writes a rejected batch in halves, if its size or a single key may be the cause.
func (w *writer) split(ctx context.Context, batch []*Change, err error) error {
	half := len(batch) / 2
	switch {
	case w.conn.FailedWith(err, rpctypes.ErrGRPCLeaseNotFound):
		if half == 0 {
			return w.skip(batch[0], ActionSkip, reasonExpired)
		}
	case errors.Is(err, ErrTooLarge):
		if half == 0 {
			return w.skip(batch[0], ActionTooLarge, "with its compare, it exceeds --max-request-bytes")
		}
		w.bytesMax = min(w.bytesMax, sizeOf(batch...)/2)
	case w.conn.FailedWith(err, rpctypes.ErrGRPCTooManyOps) && half > 0:
		w.opsMax = min(w.opsMax, half)
	default:
		return err
	}
	if err := w.write(ctx, batch[:half]); err != nil {
		return err
	}
	return w.write(ctx, batch[half:])
}

func guardedTxn(batch []*Change) *pb.TxnRequest {
	txn := &pb.TxnRequest{}
	for _, c := range batch {
		txn.Compare = append(txn.Compare, &pb.Compare{
			Key: c.Key, Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: c.ModRevision},
		})
		op := &pb.RequestOp{}
		if c.Action == ActionDelete {
			op.Request = &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: c.Key}}
		} else {
			op.Request = &pb.RequestOp_RequestPut{
				RequestPut: &pb.PutRequest{Key: c.Key, Value: c.Value, Lease: c.Lease},
			}
		}
		txn.Success = append(txn.Success, op)
	}
	return txn
}

// reconcile reads the keys of a batch whose compares failed, and returns the changes that can still be written. It
// reads them one at a time, because their current values may have any size.
func (w *writer) reconcile(ctx context.Context, batch []*Change) (pending []*Change, _ error) {
	for _, c := range batch {
		response, err := w.reader.get(ctx, &pb.RangeRequest{Key: c.Key})
		if err != nil {
			return nil, err
		}
		switch now := cmp.Or(response.Kvs...); {
		case now.GetModRevision() == c.ModRevision:
			pending = append(pending, c)
		case now == nil && c.Action == ActionDelete,
			now != nil && c.Action != ActionDelete && now.Lease == c.Lease && bytes.Equal(now.Value, c.Value):
			w.Report.Applied++
		case now == nil:
			err = w.skip(c, ActionConflict, "deleted after the preview")
		default:
			err = w.skip(c, ActionConflict, fmt.Sprintf("written after the preview, at revision %d", now.ModRevision))
		}
		if err != nil {
			return nil, err
		}
	}
	return pending, nil
}

// skip records that a planned change is not written.
func (w *writer) skip(c *Change, as Action, reason string) error {
	c = &Change{Action: as, Key: c.Key, ModRevision: c.ModRevision, Reason: reason}
	w.Report.count(c)
	return w.unapplied.add(c)
}
