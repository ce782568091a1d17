package starter

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/resume"
	"github.com/balsa-raft/balsa/internal/server/platform"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/vfs"
)

// A replica whose disk is full does not stop the cluster's writes, and cannot apply the deletions that would free its
// space. Only a new copy is smaller.

// discardOutgrown deletes the data of a stopped replica whose disk is full, so that its next start with AutoReplace
// copies the cluster's data again. Otherwise it returns why the data has to stay.
func discardOutgrown(ctx context.Context, given *settings.Settings, deps settings.Deps, dir datadir.State) error {
	if dir.Kind != datadir.Usable {
		return fmt.Errorf("the data directory is %s", dir.Kind)
	}
	s := &starter{Settings: given, Deps: deps}
	s.step.State = dir
	storeBytes, err := s.askStoreBytes(ctx)
	if err != nil {
		return err
	}
	if err := checkCopyFits(dir.Dir, storeBytes); err != nil {
		return err
	}
	if err := s.checkLogIsCovered(ctx); err != nil {
		return err
	}
	return datadir.Discard(vfs.OS(), dir.Dir, dir.Identity)
}

// askStoreBytes returns the size of the cluster's store. It fails unless the cluster has a quorum without this member.
func (s *starter) askStoreBytes(ctx context.Context) (bytes int64, _ error) {
	own, others := s.step.State.Identity, s.toJoin(s.joinTimeout())
	all, endpoint, err := others.members(ctx) // linearizable
	if err != nil {
		return 0, fmt.Errorf("failed to get the member list: %w", err)
	}
	isThisLearner := func(m *pb.Member) bool { return m.ID == uint64(own.Member) && m.IsLearner }
	if all.Cluster != own.ClusterID || !slices.ContainsFunc(all.Members, isThisLearner) {
		return 0, fmt.Errorf("%s does not list this member as a replica", endpoint)
	}
	err = others.call(ctx, endpoint, func(ctx context.Context, conn *grpc.ClientConn) error {
		r, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
		bytes = r.GetDbSize()
		return err
	})
	return bytes, err
}

// checkCopyFits fails unless the member's own files are what fills its disk, and a new copy leaves that ample space.
func checkCopyFits(dir string, storeBytes int64) error {
	disk := platform.NewDisk(dir).Tightest(0)
	switch {
	case disk.Dir != dir:
		return errors.New("the data directory spans several disks")
	case !disk.IsLow():
		return errors.New("the disk has free bytes")
	}
	available := disk.Free + fileBytes(dir)
	fitting := (available - 3*disk.Reserve()) / 2 // a transfer holds the store twice
	if storeBytes > fitting {
		return fmt.Errorf("the cluster's data does not fit: its DB SIZE must fall below %d MiB", max(0, fitting>>20))
	}
	return nil
}

// fileBytes measures the files that datadir.Discard deletes. It follows no links, which lead to other disks.
func fileBytes(dir string) (bytes int64) {
	for _, name := range datadir.Bulky() {
		if datadir.IsLink(filepath.Join(dir, name)) {
			continue
		}
		_ = fs.WalkDir(os.DirFS(dir), name, func(_ string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return nil
			}
			if info, err := entry.Info(); err == nil {
				bytes += info.Size()
			}
			return nil
		})
	}
	return bytes
}

// checkLogIsCovered fails if this directory may have the last copy of a write, as after a revert of the voters.
func (s *starter) checkLogIsCovered(ctx context.Context) error {
	own, err := s.readLog()
	if err != nil {
		return fmt.Errorf("failed to read the log: %w", err)
	}
	others, _ := s.collectReports(ctx, &reverted{own: own, members: own.Members()})
	isServing := resume.Judge(own, others).Verdict == resume.Serving
	if !isServing || !slices.ContainsFunc(others, own.IsPrefixOf) {
		return errors.New("no quorum has confirmed that it has all entries of this member's log")
	}
	return nil
}
