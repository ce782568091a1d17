package etcdtool

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/server/offline/restore"
)

// restoreError gives an error of snapshot.Restore the text that etcdutl has for its cause, if there is one.
func restoreError(fs *pflag.FlagSet, source string, err error) error {
	if reason := membersProblem(fs, err); reason != "" {
		return rejection{reword(err, cli.ExitFailure, reason)} // balsa derives a missing flag from the other one
	}
	if failed, ok := errors.AsType[*restore.SourceError](err); ok {
		return sourceError(source, failed)
	}
	dir := text(fs, "data-dir") // empty if a BALSA_ variable has chosen the directory, which err then names
	if dir != "" && errors.As(err, new(*restore.TargetError)) {
		return reword(err, cli.ExitFailure, fmt.Sprintf("data-dir %q not empty or could not be read", dir))
	}
	return err
}

// sourceError has etcdutl's order of checks: it opens the file, and then verifies its checksum.
func sourceError(source string, err *restore.SourceError) error {
	pathErr, ok := errors.AsType[*os.PathError](err)
	cannotOpen := ok && pathErr.Path == source && pathErr.Op != "read"
	if cannotOpen {
		return &os.PathError{Op: "open", Path: source, Err: pathErr.Err}
	}
	if err.NeedsChecksum {
		return reword(err, cli.ExitFailure, "snapshot missing hash but --skip-hash-check=false")
	}
	if mismatch, ok := errors.AsType[*etcddata.ChecksumError](err); ok {
		reason := fmt.Sprintf("expected sha256 %v, got %v", mismatch.Stored, mismatch.Computed)
		return reword(err, cli.ExitFailure, reason)
	}
	return err
}

// membersProblem returns etcdutl's text if the members explain err.
func membersProblem(fs *pflag.FlagSet, err error) string {
	_, listed := listedURLs(fs)
	advertised := advertisedURLs(fs)
	missing := slices.IndexFunc(listed, func(u string) bool { return !slices.Contains(advertised, u) })
	if missing < 0 || condition.Of(err) != condition.Invalid {
		return ""
	}
	return fmt.Sprintf("--initial-cluster has %s=%s but missing from --initial-advertise-peer-urls=%s",
		text(fs, "name"), listed[missing], strings.Join(advertised, ","))
}
