package cluster

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/usagepb"
	"golang.org/x/term"
)

// topInterval is the refresh interval of the screen.
const topInterval = 2 * time.Second

// ANSI escape sequences.
const (
	EnterScreen = "\x1b[?1049h\x1b[?25l" // switch to the alternate screen, and hide the cursor
	LeaveScreen = "\x1b[?25h\x1b[?1049l" // back to the previous screen
	home        = "\x1b[H"
	clearLine   = "\x1b[K"
	clearBelow  = "\x1b[J"
)

// topScreen runs the interactive view until the user quits.
func topScreen(ctx context.Context, a *cli.App, c *client.Client, f *topFlags) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// Fetch before switching screens, so that an error is printed like any other.
	first := usage{request: &f.request}
	if err := first.fetchRequests(ctx, c); err != nil {
		return err
	}
	restore, err := openScreen(a)
	if err != nil {
		return err
	}
	defer restore()
	s := &screen{app: a, flags: f, usage: first}
	return s.run(ctx, c)
}

// openScreen switches to the alternate screen and puts the terminal in raw mode.
func openScreen(a *cli.App) (restore func(), err error) {
	restoreKeys := func() {}
	if in, ok := a.Stdin.(*os.File); ok && term.IsTerminal(int(in.Fd())) {
		before, err := term.MakeRaw(int(in.Fd()))
		if err != nil {
			return nil, fmt.Errorf("cannot use this terminal: %w; try --once", err)
		}
		restoreKeys = func() { term.Restore(int(in.Fd()), before) }
	}
	io.WriteString(a.Stdout, EnterScreen)
	return func() {
		io.WriteString(a.Stdout, LeaveScreen)
		restoreKeys()
	}, nil
}

// screen is the interactive view of "balsa top". The goroutine of run owns it.
type screen struct {
	app   *cli.App
	flags *topFlags
	usage usage
	err   error // the error of the last request
}

func (s *screen) run(ctx context.Context, c *client.Client) error {
	keys, requests, spaces := s.readKeys(ctx), make(chan screenRequests, 1), make(chan screenSpace, 1)
	resized := make(chan os.Signal, 1)
	cli.NotifyResize(resized)
	defer signal.Stop(resized)
	// Each request is repeated after its own response, so that a slow one does not delay the other.
	pollRequests := func(after time.Duration) {
		wakeup.Sleep(ctx, after)
		next := usage{request: &s.flags.request}
		err := next.fetchRequests(ctx, c)
		requests <- screenRequests{next.members, err}
	}
	pollSpace := func(after time.Duration) {
		wakeup.Sleep(ctx, after)
		resp, err := fetchSpace(ctx, c, &s.flags.request)
		spaces <- screenSpace{resp, err}
	}
	go pollRequests(topInterval)
	go pollSpace(0)
	for {
		s.draw()
		select {
		case key := <-keys:
			if !s.handleKey(key) {
				return nil
			}
		case <-resized:
		case r := <-requests:
			if s.err = r.err; r.err == nil {
				s.usage.members = r.members
			}
			go pollRequests(topInterval)
		case r := <-spaces:
			if r.err == nil {
				s.usage.space = r.resp
			} else {
				s.err = r.err
			}
			go pollSpace(topInterval)
		case <-ctx.Done():
			return nil
		}
	}
}

type screenRequests struct {
	members []memberRequests
	err     error
}

type screenSpace struct {
	resp *usagepb.SpaceAnswer
	err  error
}

// readKeys returns a channel of key presses. When the command returns, one read stays blocked until the process exits.
func (s *screen) readKeys(ctx context.Context) <-chan byte {
	keys := make(chan byte)
	go func() {
		b := make([]byte, 64)
		for {
			n, err := s.app.Stdin.Read(b)
			if err != nil {
				return // no input: only a signal can stop the command
			}
			for _, key := range b[:n] {
				select {
				case keys <- key:
				case <-ctx.Done():
					return
				}
			}
		}
	}()
	return keys
}

// handleKey handles a key press, and reports whether to continue.
func (s *screen) handleKey(key byte) bool {
	const ctrlC, ctrlD = 3, 4
	switch key | 0x20 {
	case 's':
		s.flags.sort = "size"
	case 'k':
		s.flags.sort = "keys"
	case 'r':
		s.flags.sort = "reads"
	case 'w':
		s.flags.sort = "writes"
	case 't':
		s.flags.sort = "traffic"
	case 'q':
		return false
	}
	return key != ctrlC && key != ctrlD
}

func (s *screen) draw() {
	columns, rows := s.size()
	lines := s.lines(columns, rows)
	// A terminal in raw mode does not add the \r.
	io.WriteString(s.app.Stdout, home+strings.Join(lines, clearLine+"\r\n")+clearLine+clearBelow)
}

// size returns the terminal's size, or 80x24 if it is unknown.
func (s *screen) size() (columns, rows int) {
	if out, ok := s.app.Stdout.(*os.File); ok {
		if columns, rows, err := term.GetSize(int(out.Fd())); err == nil && columns > 0 && rows > 0 {
			return columns, rows
		}
	}
	return cli.TerminalColumns, terminalRows
}

const terminalRows = 24

// topClientsShare is how many rows of the screen there are for each client.
const topClientsShare = 6

// lines returns all lines of the screen.
func (s *screen) lines(columns, rows int) []string {
	responses := len(s.usage.members) - len(s.usage.missing())
	head := []string{fmt.Sprintf("%d of %d members. Sorted by %s; press s, k, r, w or t to sort, q to quit.",
		responses, len(s.usage.members), s.flags.sort)}
	for _, missing := range s.usage.missing() {
		head = append(head, "No response from "+missing)
	}
	if s.err != nil {
		head = append(head, "Stale data: "+s.err.Error())
	}
	for i, line := range head {
		head[i] = strings.ReplaceAll(line, "\n", "; ")
	}
	head = append(head, "")
	below := slices.Concat(s.usage.clientLines(rows/topClientsShare), s.usage.slowLines())
	space := max(rows-len(head)-1-len(below), 1)
	lines := slices.Concat(head, s.usage.prefixLines(s.flags.sort, space), below)
	cutAll(lines, columns)
	return lines[:min(len(lines), rows)]
}
