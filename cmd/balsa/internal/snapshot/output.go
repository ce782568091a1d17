package snapshot

import (
	"context"
	"os"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/base/osfile"
)

// openOutput opens a regular file or a stream for writing, with additional flags. It waits for the reader of a pipe.
func openOutput(ctx context.Context, path string, flags int) (*os.File, error) {
	if err := osfile.CheckReplaceable(path); err != nil && !osfile.IsStream(path) {
		return nil, cli.InputError("%w", err)
	}
	var f *os.File
	err := interruptible(ctx, func() (err error) {
		// With O_RDWR, a pipe would open without a reader, and discard the data.
		f, err = os.OpenFile(path, os.O_WRONLY|flags, 0o666)
		return err
	})
	if err != nil {
		return nil, err
	}
	return f, nil
}
