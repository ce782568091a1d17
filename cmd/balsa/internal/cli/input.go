package cli

import (
	"bufio"
	"context"
	"errors"
	"io"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/bounded"
	"github.com/balsa-raft/balsa/internal/base/interrupt"
	"github.com/balsa-raft/balsa/internal/textfile"
)

// InterruptibleReader is a reader that fails when Ctx is done. A terminal read blocks until the line is complete, so
// without this Ctrl-C would not stop a command that reads standard input.
type InterruptibleReader struct {
	Ctx context.Context
	R   io.Reader

	buffer []byte // an abandoned read must not write into the caller's slice later
}

func (in *InterruptibleReader) Read(b []byte) (int, error) {
	if in.Ctx.Err() != nil {
		return 0, interrupt.ErrNothingDone
	}
	type result struct {
		n   int
		err error
	}
	read := make(chan result, 1)
	const pipeBytes = 64 << 10
	size := min(len(b), pipeBytes)
	if len(in.buffer) < size {
		in.buffer = make([]byte, size)
	}
	buffer := in.buffer[:size]
	go func() {
		n, err := in.R.Read(buffer)
		read <- result{n, err}
	}()
	select {
	case r := <-read:
		return copy(b, buffer[:r.n]), r.err
	case <-in.Ctx.Done():
		return 0, interrupt.ErrNothingDone
	}
}

// InputBytesMax bounds a value, a transaction or a command on standard input. A larger one is rejected. No Balsa server
// accepts a request of more than 24 MiB.
const InputBytesMax = 32 << 20

// ReadValue returns all of standard input.
func (a *App) ReadValue(ctx context.Context) ([]byte, error) {
	in := &InterruptibleReader{Ctx: ctx, R: a.Stdin}
	value, err := bounded.ReadAll(in, "the value on standard input", 0, InputBytesMax)
	if errors.Is(err, bounded.ErrTooLarge) {
		return nil, InputError("%w, and nothing was written: check the input, or divide it among several keys", err)
	}
	return value, err
}

// ReadLine reads a password or a reply, and strips the line ending.
func ReadLine(from io.Reader) (string, error) {
	line, err := bounded.ReadLine(bufio.NewReader(from), "the line on standard input", bounded.PasswordBytesMax)
	switch {
	case errors.Is(err, bounded.ErrTooLarge):
		return "", InputError("%w, and nothing was changed: check the input", err)
	case err != nil && !errors.Is(err, io.EOF):
		return "", err
	}
	return strings.TrimRight(line, "\r\n"), nil
}

// TextInput returns standard input as UTF-8, for passwords and commands. Values must not go through it.
func (a *App) TextInput(ctx context.Context) io.Reader {
	in := &InterruptibleReader{Ctx: ctx, R: a.Stdin}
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
