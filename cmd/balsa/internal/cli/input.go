package cli

import (
	"context"
	"errors"
	"io"

	"github.com/balsa-raft/balsa/internal/server/config/textfile"
)

// ErrInterrupted is the error of a command that was stopped, for example with Ctrl-C, before it did anything.
var ErrInterrupted = errors.New("interrupted: nothing was done")

// InterruptibleReader is a reader that fails when Ctx is done. A terminal read blocks until the line is complete, so
// without this Ctrl-C would not stop a command that reads standard input.
type InterruptibleReader struct {
	Ctx context.Context
	R   io.Reader
}

func (in *InterruptibleReader) Read(b []byte) (int, error) {
	if in.Ctx.Err() != nil {
		return 0, ErrInterrupted
	}
	type result struct {
		n   int
		err error
	}
	read := make(chan result, 1)
	buffer := make([]byte, len(b)) // an abandoned read must not write into the caller's b later
	go func() {
		n, err := in.R.Read(buffer)
		read <- result{n, err}
	}()
	select {
	case r := <-read:
		return copy(b, buffer[:r.n]), r.err
	case <-in.Ctx.Done():
		return 0, ErrInterrupted
	}
}

// TextInput returns standard input as UTF-8, for passwords and commands. Values must not go through it.
func (a *App) TextInput(ctx context.Context) io.Reader {
	in := &InterruptibleReader{ctx, a.Stdin}
	if a.StdinIsTerminal() { // the decoder would wait for more after an empty first line
		return in
	}
	return textfile.NewReader(in)
}

// StdinIsTerminal reports whether standard input is interactive.
func (a *App) StdinIsTerminal() bool {
	terminal, ok := a.Stdin.(io.Writer) // every *os.File is one
	return ok && a.IsTerminal(terminal)
}
