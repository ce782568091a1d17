package systemd

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/coreos/go-systemd/v22/journal"
)

func TestJournalPriorities(t *testing.T) {
	for line, want := range map[string]journal.Priority{
		`{"ts":"2026-01-02T03:04:05Z","level":"info","msg":"level=error"}`: journal.PriInfo,
		`{"ts":"2026-01-02T03:04:05Z","level":"warn","msg":"slow"}`:        journal.PriWarning,
		`ts=2026-01-02T03:04:05Z level=error msg=failed`:                   journal.PriErr,
		`ts=2026-01-02T03:04:05Z level=debug msg=detail`:                   journal.PriDebug,
		`no level`: journal.PriInfo,
	} {
		var got string
		fmt.Fprintln(journalWriter{func(text string, p journal.Priority, fields map[string]string) error {
			got = fmt.Sprintln(text, p, fields)
			return nil
		}}, line)
		if got != fmt.Sprintln(line, want, "map[SYSLOG_IDENTIFIER:balsa]") {
			t.Errorf("got %s, want priority %d", got, want)
		}
	}
}

func TestSenderDoesNotStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, blocked, calls := newSender(), make(chan struct{}), 0
		for range 3 {
			if err := s.send(func() error { calls++; <-blocked; return nil }); !errors.Is(err, errNotReading) {
				t.Errorf("got %v", err)
			}
		}
		close(blocked)
		if err := s.send(func() error { return nil }); err != nil || calls != 1 {
			t.Errorf("%d calls were blocked, then: %v", calls, err)
		}
	})
}
