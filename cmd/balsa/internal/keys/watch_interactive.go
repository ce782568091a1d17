package keys

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	"github.com/spf13/pflag"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/bounded"
	"github.com/balsa-raft/balsa/internal/base/interrupt"
)

// watchInteractive reads commands from standard input: a line starts a concurrent watch, or requests progress. An error
// in one line or one watch does not stop the others.
func watchInteractive(ctx context.Context, a *cli.App, c *client.Client, args, fromEnvironment []string) error {
	if len(args) > 0 {
		return cli.InputError("--interactive takes no arguments; type this on standard input: watch %s",
			strings.Join(args, " "))
	}
	if a.StdinIsTerminal() {
		fmt.Fprintln(a.Stderr, `Type "watch KEY [flags]" or "progress". Ctrl-C stops all watches.`)
	}
	all := &interactiveWatches{app: a, client: c, fromEnvironment: fromEnvironment}
	ctx, cancel := context.WithCancel(ctx)
	defer all.wait.Wait()
	defer cancel()
	lines := bufio.NewReader(a.TextInput(ctx))
	for {
		line, err := bounded.ReadLine(lines, "a line", cli.InputBytesMax)
		switch {
		case errors.Is(err, interrupt.ErrNothingDone):
			return nil
		case err != nil && err != io.EOF:
			return cli.InputError("cannot read standard input: %w", err)
		case line == "":
			return ErrEndOfInput
		}
		switch errLine := all.line(ctx, strings.TrimRight(line, "\r\n")); {
		case errLine == errTooManyWatches:
			return errLine
		case errLine != nil:
			cli.PrintError(a.Stderr, errLine)
		}
		if err == io.EOF { // a terminal reports it only once
			return ErrEndOfInput
		}
	}
}

// watchesMax bounds the watches of one command, each of which has its own connection. Another one ends the command.
const watchesMax = 1000

var errTooManyWatches = cli.InputError("the input has more than %d watches: use --prefix, or several commands",
	watchesMax)

// ErrEndOfInput ends an interactive watch.
var ErrEndOfInput = cli.InputError("end of input: all watches stopped")

// interactiveWatches are the watches that are running. They belong to the goroutine that reads the lines.
type interactiveWatches struct {
	app             *cli.App
	client          *client.Client
	fromEnvironment []string
	wait            sync.WaitGroup
	progress        []chan struct{} // one channel for each watch
}

func (all *interactiveWatches) line(ctx context.Context, line string) error {
	words, err := SplitWords(line)
	if complaint := all.etcdctlComplaint(words); complaint != "" {
		cli.Linef(all.app.Stderr, complaint, line)
		return nil
	}
	if err != nil {
		return err
	}
	switch words[0] {
	case "progress":
		for _, p := range all.progress {
			select {
			case p <- struct{}{}:
			default: // a request is already pending
			}
		}
		return nil
	case "watch":
	default:
		return fmt.Errorf("unknown command %s: expected watch KEY, or progress", words[0])
	}
	f, fs := &watchFlags{}, pflag.NewFlagSet("watch", pflag.ContinueOnError)
	fs.Usage = func() {}
	f.register(fs)
	if err := fs.Parse(words[1:]); err != nil {
		return err
	}
	j, err := f.job(fs.Args(), fs.ArgsLenAtDash(), all.fromEnvironment)
	if err != nil {
		return err
	}
	if len(all.progress) == watchesMax {
		return errTooManyWatches
	}
	progress := make(chan struct{}, 1)
	all.progress = append(all.progress, progress)
	all.wait.Go(func() {
		if err := runWatch(ctx, all.app, all.client, j, progress); err != nil {
			cli.PrintError(all.app.Stderr, fmt.Errorf("%s: %w", line, err))
		}
	})
	return nil
}

// etcdctlComplaint returns the format of etcdctl's message for an invalid line, or "".
func (all *interactiveWatches) etcdctlComplaint(words []string) string {
	switch {
	case all.app.Tool == "":
	case len(words) == 0:
		return "Invalid command: %s (watch and progress supported)"
	case words[0] == "progress":
	case words[0] != "watch":
		return "Invalid command %s (only support watch)"
	case len(words) == 1 && len(all.fromEnvironment) == 0:
		return "Invalid command %s (command type or key is not provided)"
	}
	return ""
}
