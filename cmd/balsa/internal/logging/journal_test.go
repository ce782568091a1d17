package logging

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
)

// TestJournal: each line of the log becomes an entry in the journal's own protocol, with its level.
func TestJournal(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	w, err := openJournal(clitest.NewApp(nil), path)
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		format, text, want string
		log                func(*slog.Logger, string)
	}{
		{"json", "one", "PRIORITY=6", func(l *slog.Logger, s string) { l.Info(s) }},
		{"json", "level=error", "PRIORITY=4", func(l *slog.Logger, s string) { l.Warn(s) }},
		{"console", "bad", "PRIORITY=3", func(l *slog.Logger, s string) { l.Error(s) }},
		{"console", strings.Repeat("x", 2*journalMax), "PRIORITY=7", func(l *slog.Logger, s string) { l.Debug(s) }},
	} {
		test.log(New(w, slog.LevelDebug, test.format), test.text)
		b := make([]byte, 3*journalMax)
		socket.SetReadDeadline(time.Now().Add(clitest.Timeout))
		n, err := socket.Read(b)
		if err != nil {
			t.Fatal(err)
		}
		head, rest, ok := bytes.Cut(b[:n], []byte("MESSAGE\n"))
		if !ok || string(head) != test.want+"\nSYSLOG_IDENTIFIER=balsa\n" {
			t.Fatalf("%q", b[:min(n, 100)])
		}
		length := binary.LittleEndian.Uint64(rest)
		message := string(rest[8:])
		if uint64(len(message)) != length+1 || !strings.Contains(message, test.text[:min(len(test.text), 100)]) ||
			!strings.HasSuffix(message, "\n") {
			t.Errorf("%d bytes: %q", length, message[:min(len(message), 200)])
		}
	}
}

// TestJournalIsStderr: if stderr leads to the journal already, the lines go there, and only there.
func TestJournalIsStderr(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	listener, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	conn, err := net.Dial("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	stderr, err := conn.(*net.UnixConn).File()
	if err != nil {
		t.Fatal(err)
	}
	defer stderr.Close()
	link, err := os.Readlink(fmt.Sprintf("/proc/self/fd/%d", stderr.Fd()))
	if err != nil {
		t.Skip("this system has no /proc")
	}
	inode := strings.Trim(link, "socket:[]")
	for stream, want := range map[string]bool{"8:" + inode: true, "8:1" + inode: false, "": false} {
		a := clitest.NewApp([]string{"JOURNAL_STREAM=" + stream})
		a.Stderr = stderr
		w, err := openJournal(a, filepath.Join(t.TempDir(), "none"))
		if got := w == stderr; got != want || (err == nil) != want {
			t.Errorf("JOURNAL_STREAM=%s: %v %v", stream, got, err)
		}
	}
}
