package archives

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/base/interrupt"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
)

// lagMax is how long the archive may take to reach the revision that the cluster has now. That takes one upload, or a
// few seconds more after an election.
const lagMax = 15 * time.Second

// checkLag fails if the newest point is too old, or does not catch up with the cluster.
func (v *Verification) checkLag(ctx context.Context, objects *archive.Archive) error {
	var want int64
	//mutant:false verify-ignores-lag
	if v.Cluster != nil && !v.hasPoint() {
		if err := v.Cluster.Call(ctx, true, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
			// The status of a member that is cut off would be as stale as an archive that has stopped.
			if want, err = backup.ConfirmedRevision(ctx, conn); errors.Is(err, backup.ErrUnconfirmed) {
				return status.Errorf(codes.Unavailable, "%v; add the other members to --endpoints, or omit it", err)
			}
			return err
		}); err != nil {
			return err
		}
	}
	for end := time.Now().Add(lagMax); ; {
		chosen, err := objects.Choose(ctx, archive.Restorer{History: v.Target.History})
		newest, age := chosen.Newest, time.Since(chosen.Newest.Time).Round(time.Second)
		switch {
		case err != nil:
			return err
		case chosen.IsApplications():
			return v.checkApplicationsAge(chosen, age)
		case newest.Revision < want && time.Now().After(end):
			return fmt.Errorf(`the archive is behind: history %s ends at revision %d, %v ago, and the cluster is at `+
				`revision %d: run "%s doctor"`, chosen.History, newest.Revision, age, want, v.Program)
		case newest.Revision < want && !wakeup.Sleep(ctx, time.Second):
			return interrupt.ErrNothingDone
		case newest.Revision < want:
		case v.AgeMax > 0 && age > v.AgeMax:
			return fmt.Errorf(`the archive is stale: history %s ends at revision %d, %v ago, which exceeds --max-age: `+
				`run "%s doctor"`, chosen.History, newest.Revision, age, v.Program)
		default:
			v.Observer.NewestPoint(chosen, max(age, 0))
			return nil
		}
	}
}

// checkApplicationsAge is checkLag for an archive without revisions.
func (v *Verification) checkApplicationsAge(chosen archive.Choice, age time.Duration) error {
	if v.AgeMax > 0 && age > v.AgeMax {
		return fmt.Errorf("the application's archive is stale: history %s ends at index %d, %v ago, which exceeds "+
			"--max-age: check Status().Archive on its leader", chosen.History, chosen.Newest.Index, age)
	}
	v.Observer.NewestPoint(chosen, max(age, 0))
	return nil
}
