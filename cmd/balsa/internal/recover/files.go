package recover

import (
	"context"
	"errors"
	"os"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/offlinecli"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/server/offline/survivors"
	"github.com/balsa-raft/balsa/internal/textfile"
)

func readRecoveryFile(path string) (f recovery.File, _ error) {
	b, err := textfile.Read(path, recovery.FileBytesMax)
	if err != nil {
		return f, cli.InputError("%w", err)
	}
	if f, err = recovery.Decode(b); err != nil {
		return f, cli.InputError("%s: %w", path, err)
	}
	return f, nil
}

// writeRecoveryFile overwrites only a file of the same kind.
func writeRecoveryFile(ctx context.Context, path string, f recovery.File) error {
	info, err := os.Stat(path)
	if err != nil && !os.IsNotExist(err) {
		return err
	}
	if err == nil && info.Size() > 0 {
		if old, err := readRecoveryFile(path); err != nil || (old.Plan == nil) != (f.Plan == nil) {
			return cli.InputError("%s already exists: choose another name", path)
		}
	}
	file, err := cli.OpenOutput(ctx, path, os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return err
	}
	_, err = file.Write(f.Encode())
	_ = file.Sync() // an apply needs its plan again after a power loss; a pipe cannot be synced
	return errors.Join(err, file.Close())
}

func readReports(ctx context.Context, a *cli.App, paths []string) (reports []recovery.Report, _ error) {
	for _, path := range paths {
		var f recovery.File
		info, err := os.Stat(path)
		if err == nil && info.IsDir() {
			f.Report, err = survivors.Report(ctx, offlinecli.Env(a), path)
		} else {
			f, err = readRecoveryFile(path)
		}
		if err != nil {
			return nil, err
		}
		if f.Report == nil {
			return nil, cli.InputError("%s is a plan, not a report: leave it out", path)
		}
		reports = append(reports, *f.Report)
	}
	return reports, nil
}

func readPlan(a *cli.App, path string) (*recovery.Plan, error) {
	f, err := readRecoveryFile(path)
	if err == nil && f.Plan == nil {
		err = cli.InputError(`%s is a report, not a plan: pass it to "%s recover plan"`, path, a.Program)
	}
	return f.Plan, err
}
