package cli

import (
	"context"
	"fmt"
	"io"
	"os"

	"golang.org/x/term"

	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/textfile"
)

// AskPassword prompts on the terminal with echo off.
func (a *App) AskPassword(ctx context.Context, prompt string) (string, error) {
	fmt.Fprint(a.Stderr, escape.Line(prompt))
	defer fmt.Fprintln(a.Stderr) // the user's newline was not echoed
	var from io.Reader = a.Stdin
	if f, ok := a.Stdin.(*os.File); ok {
		state, err := term.GetState(int(f.Fd()))
		if err != nil {
			return "", InputError("cannot read a password from this terminal: %w", err)
		}
		defer term.Restore(int(f.Fd()), state) // a read that Ctrl-C interrupted never returns to restore it
		from = &noEchoReader{f}
	}
	return ReadLine(&InterruptibleReader{Ctx: ctx, R: from})
}

// noEchoReader reads one line from a terminal with echo off.
type noEchoReader struct{ terminal *os.File }

func (h *noEchoReader) Read(b []byte) (int, error) {
	line, err := term.ReadPassword(int(h.terminal.Fd()))
	if err != nil {
		return 0, err
	}
	return copy(b, append(line, '\n')), nil
}

// NewPassword prompts twice for a new password. Without a terminal, or with --interactive=false, it reads one line of
// standard input.
func (a *App) NewPassword(ctx context.Context, user string, interactive bool) (string, error) {
	if !interactive || !a.StdinIsTerminal() {
		password, err := ReadLine(a.TextInput(ctx))
		if err != nil {
			return "", err
		}
		if password == "" {
			return "", InputError("no password for %s on standard input: pass it as one line", user)
		}
		if err := textfile.CheckLine(password); err != nil {
			return "", InputError("the password for %s on standard input %w", user, err)
		}
		return password, nil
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
		return "", InputError("the passwords do not match: nothing was changed")
	}
	return password, nil
}
