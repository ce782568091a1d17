package clitest

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// NotifyListener is a fake of systemd's notification socket.
type NotifyListener struct {
	t      *testing.T
	Socket string
	conn   *net.UnixConn
}

func NewNotifyListener(t *testing.T, socket string) *NotifyListener {
	t.Helper()
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return &NotifyListener{t: t, Socket: socket, conn: conn}
}

// SocketPath returns a name for a socket. The name must be short.
func SocketPath(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "balsa")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return filepath.Join(dir, "notify")
}

// Next returns the assignments of the next message, or none if no message comes in time.
func (m *NotifyListener) Next(within time.Duration) []string {
	m.t.Helper()
	m.conn.SetReadDeadline(time.Now().Add(within))
	b := make([]byte, 4096)
	n, err := m.conn.Read(b)
	if err != nil {
		return nil
	}
	return strings.Split(string(b[:n]), "\n")
}

// Await reads messages until one has an assignment with the prefix want. It returns that assignment, and all received
// until then.
func (m *NotifyListener) Await(want string) (found string, before []string) {
	m.t.Helper()
	for {
		words := m.Next(Timeout)
		if words == nil {
			m.t.Fatalf("did not receive %s; got %q", want, before)
		}
		if i := slices.IndexFunc(words, func(w string) bool { return strings.HasPrefix(w, want) }); i >= 0 {
			return words[i], append(before, words...)
		}
		before = append(before, words...)
	}
}
