package cluster

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/server/usagepb"
	"golang.org/x/term"
)

// topInterval is how often the screen shows new figures.
const topInterval = 2 * time.Second

// These are commands that terminals understand.
const (
	EnterScreen = "\x1b[?1049h\x1b[?25l" // to another screen, without a cursor
	LeaveScreen = "\x1b[?25h\x1b[?1049l" // back to the previous screen
	home        = "\x1b[H"
	clearLine   = "\x1b[K"
	clearBelow  = "\x1b[J"
)

// topScreen shows the users of the store until the person at the terminal has seen enough.
func topScreen(ctx context.Context, a *cli.App, c *client.Client, f *topFlags) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// The first answer comes before the screen, so that an error appears where all other errors do.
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

// openScreen makes the terminal pass on each key as soon as it is typed.
func openScreen(a *cli.App) (restore func(), err error) {
	restoreKeys := func() {}
	if in, ok := a.Stdin.(*os.File); ok && term.IsTerminal(int(in.Fd())) {
		before, err := term.MakeRaw(int(in.Fd()))
		if err != nil {
			return nil, fmt.Errorf("cannot use this terminal: %w; \"--once\" needs none", err)
		}
		restoreKeys = func() { term.Restore(int(in.Fd()), before) }
	}
	io.WriteString(a.Stdout, EnterScreen)
	return func() {
		io.WriteString(a.Stdout, LeaveScreen)
		restoreKeys()
	}, nil
}

// screen is what "balsa top" shows on a terminal. It belongs to the goroutine of run.
type screen struct {
	app   *cli.App
	flags *topFlags
	usage usage
	err   error // why the last question has failed
}

func (s *screen) run(ctx context.Context, c *client.Client) error {
	keys, requests, spaces := s.readKeys(ctx), make(chan screenRequests, 1), make(chan screenSpace, 1)
	resized := make(chan os.Signal, 1)
	signal.Notify(resized, syscall.SIGWINCH)
	defer signal.Stop(resized)
	// Each question is asked again some time after its own answer, so a slow answer does not hold up the other
	// question.
	askRequests := func(after time.Duration) {
		cli.Sleep(ctx, after)
		next := usage{request: &s.flags.request}
		err := next.fetchRequests(ctx, c)
		requests <- screenRequests{next.members, err}
	}
	askSpace := func(after time.Duration) {
		cli.Sleep(ctx, after)
		answer, err := fetchSpace(ctx, c, &s.flags.request)
		spaces <- screenSpace{answer, err}
	}
	go askRequests(topInterval)
	go askSpace(0)
	for {
		s.draw()
		select {
		case key := <-keys:
			if !s.typed(key) {
				return nil
			}
		case <-resized:
		case r := <-requests:
			if s.err = r.err; r.err == nil {
				s.usage.members = r.members
			}
			go askRequests(topInterval)
		case r := <-spaces:
			if r.err == nil {
				s.usage.space = r.answer
			} else {
				s.err = r.err
			}
			go askSpace(topInterval)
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
	answer *usagepb.SpaceAnswer
	err    error
}

// readKeys returns a channel with the keys that are typed. When the command ends, one read is left, and ends with
// the process.
func (s *screen) readKeys(ctx context.Context) <-chan byte {
	keys := make(chan byte)
	go func() {
		b := make([]byte, 64)
		for {
			n, err := s.app.Stdin.Read(b)
			if err != nil {
				return // there is no keyboard, and a signal ends the command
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

// typed does what a key asks for, and reports whether to go on.
func (s *screen) typed(key byte) bool {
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
	case 'q':
		return false
	}
	return key != ctrlC && key != ctrlD
}

func (s *screen) draw() {
	columns, rows := s.size()
	lines := s.lines(columns, rows)
	// A line ends with \r\n because a terminal that passes on all keys does not add the \r.
	io.WriteString(s.app.Stdout, home+strings.Join(lines, clearLine+"\r\n")+clearLine+clearBelow)
}

// size returns the size of the terminal or, if that is not known, a size that every terminal has.
func (s *screen) size() (columns, rows int) {
	if out, ok := s.app.Stdout.(*os.File); ok {
		if columns, rows, err := term.GetSize(int(out.Fd())); err == nil && columns > 0 && rows > 0 {
			return columns, rows
		}
	}
	return cli.TerminalColumns, terminalRows
}

const terminalRows = 24

// lines returns all lines of the screen.
func (s *screen) lines(columns, rows int) []string {
	answers := len(s.usage.members) - len(s.usage.missing())
	head := []string{fmt.Sprintf("%d of %d members. Sorted by %s; s size, k keys, r reads, w writes. q quits.",
		answers, len(s.usage.members), s.flags.sort)}
	for _, missing := range s.usage.missing() {
		head = append(head, "No answer from "+missing)
	}
	if s.err != nil {
		head = append(head, "These numbers are old: "+s.err.Error())
	}
	for i, line := range head {
		head[i] = cut(strings.ReplaceAll(line, "\n", "; "), columns)
	}
	head = append(head, "")
	slow := len(s.usage.slowest(topSlowMax))
	if slow > 0 {
		slow += 2 // a blank line and a heading
	}
	room := max(rows-len(head)-1-slow, 1)
	lines := append(head, s.usage.lines(s.flags.sort, columns, room)...)
	return lines[:min(len(lines), rows)]
}
