//go:build linux

package rawsock

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

func pair(t *testing.T) (near net.Conn, far *net.TCPConn) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if near, err = net.Dial("tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { near.Close(); accepted.Close() })
	return Wrap(near), accepted.(*net.TCPConn)
}

// TestEcho sends more than the kernel buffers in one Write, and reads it back up to the end.
func TestEcho(t *testing.T) {
	near, far := pair(t)
	sent := make([]byte, 24<<20)
	rand.Read(sent)
	go func() {
		io.Copy(far, far)
		far.Close()
	}()
	written := make(chan error, 1)
	go func() {
		n, err := near.Write(sent)
		if n != len(sent) {
			err = fmt.Errorf("wrote %d bytes: %v", n, err)
		}
		written <- errors.Join(err, near.(interface{ CloseWrite() error }).CloseWrite())
	}()
	got, err := io.ReadAll(near)
	if err = errors.Join(err, <-written); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("got %d of %d bytes: %v", len(got), len(sent), err)
	}
}

// TestErrors: they are those of a net.TCPConn.
func TestErrors(t *testing.T) {
	check := func(op string, want error, err error) {
		t.Helper()
		if e, ok := errors.AsType[*net.OpError](err); !ok || e.Op != op || !errors.Is(err, want) {
			t.Errorf("got %v, want a %s error with %v", err, op, want)
		}
	}
	near, far := pair(t)
	b := make([]byte, 64<<20)
	near.SetDeadline(time.Now().Add(20 * time.Millisecond))
	n, err := near.Write(b)
	if check("write", os.ErrDeadlineExceeded, err); n == len(b) {
		t.Errorf("%d bytes were written to a peer that does not read", n)
	}
	_, err = near.Read(b)
	check("read", os.ErrDeadlineExceeded, err)

	near.SetDeadline(time.Time{})
	far.SetLinger(0)
	far.Close()
	_, err = near.Read(b)
	check("read", syscall.ECONNRESET, err)
	_, err = near.Write(b)
	check("write", syscall.EPIPE, err)

	near, _ = pair(t)
	go near.Close()
	_, err = near.Read(b)
	check("read", net.ErrClosed, err)
}
