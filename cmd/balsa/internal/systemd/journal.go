package systemd

import (
	"errors"
	"io"
	"os"
	"strings"

	"github.com/coreos/go-systemd/v22/journal"

	"github.com/balsa-raft/balsa/internal/base/lazyregexp"
)

// journalWriter writes each log line as an entry of the journal.
type journalWriter struct {
	write func(string, journal.Priority, map[string]string) error
}

// OpenJournal returns a writer to the journal. If stderr leads there already, as it usually does under systemd, it
// writes to stderr: otherwise each line would be there twice.
func OpenJournal() (io.Writer, error) {
	if isJournalStream(os.Stderr) {
		return WithPriorities(os.Stderr), nil
	}
	if !journal.Enabled() {
		return nil, errors.New("cannot connect to the systemd journal: choose another output, such as stderr")
	}
	return journalWriter{journal.Send}, nil
}

// lineLevel finds the level in a log line of either format.
var lineLevel = lazyregexp.New(`^.{0,60}?\blevel"?[:=]"?(debug|warn|error|fatal|info)`)

var priorities = map[string]journal.Priority{
	"debug": journal.PriDebug, "info": journal.PriInfo, "warn": journal.PriWarning, "error": journal.PriErr,
	"fatal": journal.PriCrit,
}

func linePriority(line []byte) journal.Priority {
	match := lineLevel().FindSubmatch(line)
	if match == nil {
		return journal.PriInfo
	}
	return priorities[string(match[1])]
}

func (j journalWriter) Write(line []byte) (int, error) {
	text := strings.TrimRight(string(line), "\n")
	err := j.write(text, linePriority(line), map[string]string{"SYSLOG_IDENTIFIER": "balsa"})
	if err != nil {
		return 0, err
	}
	return len(line), nil
}
