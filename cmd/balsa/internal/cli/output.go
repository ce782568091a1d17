package cli

import (
	"context"
	"os"

	"github.com/balsa-raft/balsa/internal/base/interrupt"
	"github.com/balsa-raft/balsa/internal/base/osfile"
)

// OpenOutput opens a regular file or a stream for writing, with additional flags. It waits for the reader of a pipe.
func OpenOutput(ctx context.Context, path string, flags int) (*os.File, error) {
	if err := osfile.CheckReplaceable(path); err != nil && !osfile.IsStream(path) {
		return nil, InputError("%w", err)
	}
	var f *os.File
	err := interrupt.Do(ctx, func() (err error) {
		// With O_RDWR, a pipe would open without a reader, and discard the data.
		f, err = os.OpenFile(path, os.O_WRONLY|flags, 0o666)
		return err
	})
	if err != nil {
		return nil, err
	}
	return f, nil
}
