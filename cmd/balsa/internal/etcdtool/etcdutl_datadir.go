package etcdtool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/server/offline"
	"github.com/balsa-raft/balsa/vfs"
)

func dbOf(dataDir string) string { return filepath.Join(etcddata.SnapDir(dataDir), "db") }

func checkStopped(dir string) error {
	dir, err := datadir.Find(vfs.OS(), dir)
	if err != nil {
		return err
	}
	lock, err := datadir.Lock(vfs.OS(), dir)
	if err != nil {
		return err
	}
	return lock.Close()
}

func requiredFlag(cmd *cobra.Command, name, usage string) *string {
	value := cmd.Flags().String(name, "", usage)
	_ = cmd.MarkFlagRequired(name) // it fails only for an unknown flag
	return value
}

const dataDirUsage = "data directory of a stopped server"

func (u *etcdutl) defragCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "defrag", Short: "Defragment etcd's data directory; Balsa's needs no defragmentation"}
	dir := requiredFlag(cmd, "data-dir", dataDirUsage)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return u.defrag(cmd.Context(), *dir) }
	return cmd
}

func (u *etcdutl) defrag(ctx context.Context, dir string) error {
	err := u.whenStopped(ctx, func() error {
		if offline.IsBalsaDir(dir) {
			return checkStopped(dir)
		}
		if _, err := os.Stat(dbOf(dir)); err != nil {
			return err
		}
		return etcddata.Defragment(dbOf(dir))
	})
	if err != nil {
		return fail(cli.ExitFailure, "Failed to defragment etcd data[%s] (%v)", dir, err)
	}
	return nil
}

// schemas are the versions of etcd's db, oldest first. They differ only in the version that they record.
var schemas = []string{"3.5", "3.6", "3.7"}

func (u *etcdutl) migrateCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "migrate", Short: "Set the storage version of etcd's data directory"}
	dir := requiredFlag(cmd, "data-dir", dataDirUsage)
	target := requiredFlag(cmd, "target-version", "version of the etcd that is to run, such as 3.6")
	force := cmd.Flags().Bool("force", false, "set the version even if that etcd may be unable to read the directory")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := checkTarget(*target); err != nil {
			return err
		}
		return failure(u.whenStopped(cmd.Context(), func() error { return migrate(*dir, *target, *force) }))
	}
	return cmd
}

func checkTarget(version string) error {
	if strings.Count(version, ".") != 1 {
		return badArgs(`wrong target version format, expected "X.Y", got %q`, version)
	}
	var numbers []int64
	for part := range strings.SplitSeq(version, ".") {
		n, err := strconv.ParseInt(part, 10, 64)
		if err != nil {
			return badArgs("failed to parse target version: %v", err)
		}
		numbers = append(numbers, n)
	}
	if slices.Compare(numbers, []int64{3, 5}) < 0 {
		return badArgs(`target version %q not supported. Minimal "3.5"`, version)
	}
	return nil
}

func migrate(dir, target string, force bool) error {
	const noPlan = "cannot create migration plan: "
	switch current, err := schemaOf(dir); {
	case err != nil, current == target:
		return err
	case force && !offline.IsBalsaDir(dir):
	case !strings.HasPrefix(target, "3."):
		return errors.New(noPlan + "changing major storage version is not supported")
	case !slices.Contains(schemas, target), !slices.Contains(schemas, current):
		return errors.New(noPlan + `version "3.8.0" is not supported`)
	case offline.IsBalsaDir(dir):
		return fmt.Errorf(`cannot downgrade storage, %s is Balsa's data directory: to run etcd on it, use "balsa `+
			`migrate rollback"`, dir)
	case target < current:
		return errors.New("cannot downgrade storage, Balsa does not check etcd's WAL for newer entries: use etcd's " +
			"own etcdutl, or --force")
	}
	if target == schemas[0] {
		return etcddata.SetStorageVersion(dbOf(dir), "")
	}
	return etcddata.SetStorageVersion(dbOf(dir), target+".0")
}

func schemaOf(dir string) (string, error) {
	if offline.IsBalsaDir(dir) {
		return apiVersion(), checkStopped(dir)
	}
	if _, err := os.Stat(dbOf(dir)); err != nil {
		return "", err
	}
	db, err := etcddata.OpenDB(dbOf(dir))
	if err != nil {
		return "", err
	}
	defer db.Close()
	if strings.HasPrefix(db.Version, "3.4") {
		return "", errors.New("missing term information: start etcd 3.5 on the directory first")
	}
	return cmp.Or(strings.TrimSuffix(db.StorageVersion, ".0"), schemas[0]), nil
}
