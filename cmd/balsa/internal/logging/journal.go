package logging

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
)

const (
	// journalSocket is where systemd's journal takes entries in its own protocol.
	journalSocket = "/run/systemd/journal/socket"
	// journalMax bounds an entry. The journal takes longer ones only as files.
	journalMax = 64 << 10
)

// journal writes each line of the log as an entry of systemd's journal.
type journal struct{ conn net.Conn }

// openJournal returns the writer for lines that go to systemd's journal. Under systemd, stderr usually leads there
// already, and each line has the name of the unit. Then the writer is stderr: with the socket as well, each line
// would be there twice.
func openJournal(a *cli.App, socket string) (io.Writer, error) {
	if isJournal(a, a.Stderr) {
		return a.Stderr, nil
	}
	conn, err := net.Dial("unixgram", socket)
	if err != nil {
		return nil, fmt.Errorf("cannot connect to the systemd journal: %w", err)
	}
	return &journal{conn}, nil
}

// isJournal reports whether w leads to the journal. JOURNAL_STREAM names the journal's device and inode. If w was
// redirected since, it has others.
func isJournal(a *cli.App, w io.Writer) bool {
	_, inode, ok := strings.Cut(a.Getenv("JOURNAL_STREAM"), ":")
	f, isFile := w.(*os.File)
	if !ok || !isFile {
		return false
	}
	target, err := os.Readlink(fmt.Sprintf("/proc/self/fd/%d", f.Fd()))
	return err == nil && target == "socket:["+inode+"]"
}

// lineLevel finds the level in a line of the log, in either format.
var lineLevel = regexp.MustCompile(`^.{0,60}?\blevel"?[:=]"?([a-z]+)`)

// priorities are the numbers that syslog has for the levels.
var priorities = map[string]int{"debug": 7, "info": 6, "warn": 4, "error": 3, "fatal": 2}

// Write sends one line. It waits for one second at most: a journal that does not listen must not hold up the
// member.
func (j *journal) Write(line []byte) (int, error) {
	priority := priorities["info"]
	if m := lineLevel.FindSubmatch(line); m != nil && priorities[string(m[1])] != 0 {
		priority = priorities[string(m[1])]
	}
	text := bytes.TrimRight(line, "\n")
	text = text[:min(len(text), journalMax)]
	entry := fmt.Appendf(nil, "PRIORITY=%d\nSYSLOG_IDENTIFIER=balsa\nMESSAGE\n", priority)
	// The text has its length before it, so it can have several lines.
	entry = binary.LittleEndian.AppendUint64(entry, uint64(len(text)))
	entry = append(append(entry, text...), '\n')
	if err := j.conn.SetWriteDeadline(time.Now().Add(time.Second)); err != nil {
		return 0, err
	}
	if _, err := j.conn.Write(entry); err != nil {
		return 0, err
	}
	return len(line), nil
}

func (j *journal) Close() error { return j.conn.Close() }
