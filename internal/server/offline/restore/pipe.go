package restore

import (
	"bufio"
	"cmp"
	"context"
	"io"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

const pipeBytes = 1 << 20

// snapshot returns the store's snapshot, which another goroutine writes. The caller closes it before the store.
func (w *workspace) snapshot(store *kv.Store, report func(done, total int64)) io.ReadCloser {
	r, pipe := io.Pipe()
	write, err := store.Snapshot()
	go func() {
		if err == nil {
			buffered := bufio.NewWriterSize(pipe, pipeBytes)
			err = cmp.Or(write(buffered), buffered.Flush())
		}
		pipe.CloseWithError(err)
	}()
	return &progressReader{ReadCloser: r, ctx: w.ctx, report: report, total: store.Size()}
}

// progressReader reports the bytes that pass, and fails once ctx is done.
type progressReader struct {
	io.ReadCloser
	ctx         context.Context
	report      func(done, total int64)
	done, total int64
}

func (p *progressReader) Read(b []byte) (int, error) {
	if err := p.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := p.ReadCloser.Read(b)
	p.done += int64(n)
	if p.report != nil {
		p.report(p.done, max(p.done, p.total))
	}
	return n, err
}
