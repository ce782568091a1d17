package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"
)

// AskPassword asks at the terminal, which does not show what is typed.
func (a *App) AskPassword(ctx context.Context, question string) (string, error) {
	fmt.Fprint(a.Stderr, question)
	defer fmt.Fprintln(a.Stderr) // the terminal has not shown the user's own
	var from io.Reader = a.Stdin
	if f, ok := a.Stdin.(*os.File); ok {
		state, err := term.GetState(int(f.Fd()))
		if err != nil {
			return "", InputError("cannot read a password here: %w", err)
		}
		defer term.Restore(int(f.Fd()), state) // a read that Ctrl-C has interrupted goes on without an end
		from = &noEchoReader{f}
	}
	return readLine(&InterruptibleReader{ctx, from})
}

// noEchoReader reads one line of a terminal without showing it.
type noEchoReader struct{ terminal *os.File }

func (h *noEchoReader) Read(b []byte) (int, error) {
	line, err := term.ReadPassword(int(h.terminal.Fd()))
	if err != nil {
		return 0, err
	}
	return copy(b, append(line, '\n')), nil
}

// readLine reads one line, and returns it without its end.
func readLine(from io.Reader) (string, error) {
	line, err := bufio.NewReader(from).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return "", err
	}
	return strings.TrimRight(line, "\r\n"), nil
}

// NewPassword returns a password that is to be set. A terminal is asked twice. Otherwise, and with --interactive=false,
// it is the next line of standard input.
func (a *App) NewPassword(ctx context.Context, user string, interactive bool) (string, error) {
	if !interactive || !a.StdinIsTerminal() {
		password, err := readLine(&InterruptibleReader{ctx, a.Stdin})
		if err == nil && password == "" {
			err = InputError("standard input has no password for %s: write it there on a line of its own", user)
		}
		return password, err
	}
	password, err := a.AskPassword(ctx, fmt.Sprintf("Password of %s: ", user))
	if err != nil {
		return "", err
	}
	if password == "" {
		return "", InputError("the password is empty: nothing was changed")
	}
	again, err := a.AskPassword(ctx, fmt.Sprintf("Type password of %s again for confirmation: ", user))
	if err != nil {
		return "", err
	}
	if again != password {
		return "", InputError("the passwords are different: nothing was changed")
	}
	return password, nil
}
