package memnet

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// pair is a connection between the hosts a and b.
type pair struct {
	t    *testing.T
	net  *Network
	a, b net.Conn
}

// inBubble runs test with a connection from a to b, in a synctest bubble, so a call that hangs fails it.
func inBubble(t *testing.T, test func(p pair)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		n := New()
		l, err := n.Host("b").Listen(t.Context(), "tcp", "b:80")
		if err != nil {
			t.Fatal(err)
		}
		a, err := n.Host("a").DialContext(t.Context(), "tcp", "b:80")
		if err != nil {
			t.Fatal(err)
		}
		b, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		test(pair{t, n, a, b})
	})
}

func (p pair) write(c net.Conn, text string) {
	p.t.Helper()
	if _, err := io.WriteString(c, text); err != nil {
		p.t.Fatal(err)
	}
}

// expect reads from c, and checks the result and the elapsed time.
func (p pair) expect(c net.Conn, want string, after time.Duration) {
	p.t.Helper()
	started := time.Now()
	c.SetReadDeadline(started.Add(time.Minute))
	b := make([]byte, 100)
	n, err := c.Read(b)
	got := string(b[:n])
	if err != nil {
		got = err.Error()
	}
	if took := time.Since(started); got != want || took != after {
		p.t.Errorf("%q after %v, want %q after %v", got, took, want, after)
	}
}

const nothing = "read tcp b:80->a:49152: i/o timeout"

// TestOneWay: a link that is down in one direction holds back only the data in that direction.
func TestOneWay(t *testing.T) {
	inBubble(t, func(p pair) {
		p.write(p.a, "1")
		p.net.OneWay("a", "b", Link{Down: true})
		p.expect(p.b, "1", 0) // it had arrived
		p.write(p.a, "2")
		p.write(p.b, "back")
		p.expect(p.a, "back", 0)
		p.expect(p.b, nothing, time.Minute)
		p.write(p.a, "3")
		p.net.OneWay("a", "b", Link{})
		p.expect(p.b, "23", 0)
	})
}

// TestDelay: data arrives on time and in order, even if the link gets faster meanwhile.
func TestDelay(t *testing.T) {
	inBubble(t, func(p pair) {
		p.net.BothWays("a", "b", Link{Delay: 30 * time.Millisecond})
		p.write(p.a, "1")
		p.net.OneWay("a", "b", Link{})
		p.write(p.a, "2")
		p.expect(p.b, "12", 30*time.Millisecond)
		p.write(p.b, "3")
		p.expect(p.a, "3", 30*time.Millisecond)
		started := time.Now()
		_, err := p.net.Host("a").DialContext(p.t.Context(), "tcp", "b:80")
		if took := time.Since(started); err != nil || took != 30*time.Millisecond {
			p.t.Errorf("a connection took %v: %v", took, err)
		}
	})
}

// TestEnds: what the other end sees for each way of closing a connection.
func TestEnds(t *testing.T) {
	const reset = "read tcp b:80->a:49152: read: connection reset by peer"
	for name, test := range map[string]struct {
		end  func(p pair)
		want []string // what b reads
	}{
		"closed": {func(p pair) {
			p.write(p.a, "last")
			p.a.Close()
		}, []string{"last", "EOF", "EOF"}},
		"closed with something unread": {func(p pair) {
			p.write(p.a, "last")
			p.write(p.b, "never read")
			p.a.Close()
		}, []string{reset, reset}},
		"written to after it was closed": {func(p pair) {
			p.a.Close()
			p.write(p.b, "nobody reads this")
		}, []string{reset}},
		"closed for writing": {func(p pair) {
			p.write(p.a, "last")
			p.write(p.b, "still read")
			p.a.(interface{ CloseWrite() error }).CloseWrite()
			p.expect(p.a, "still read", 0)
		}, []string{"last", "EOF"}},
		"crashed": {func(p pair) {
			p.write(p.a, "1")
			p.net.OneWay("a", "b", Link{Delay: time.Second})
			p.write(p.a, "2")
			p.net.Host("a").Crash()
			p.write(p.b, "nobody says that this is lost")
		}, []string{"1", nothing}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(p pair) {
				test.end(p)
				for _, want := range test.want {
					after := time.Duration(0)
					if want == nothing {
						after = time.Minute
					}
					p.expect(p.b, want, after)
				}
			})
		})
	}
}

// TestWriteWaits: a writer blocks when it is too far ahead of its reader, and is woken when there is free space or the
// reader is gone.
func TestWriteWaits(t *testing.T) {
	inBubble(t, func(p pair) {
		all := bytes.Repeat([]byte("0123456789"), windowBytes/5)
		p.a.SetWriteDeadline(time.Now().Add(time.Second))
		n, err := p.a.Write(all)
		if n != windowBytes || !errors.Is(err, os.ErrDeadlineExceeded) {
			p.t.Errorf("%d bytes were written, and then %v", n, err)
		}
		p.a.SetWriteDeadline(time.Time{})
		go p.a.Write(all[n:])
		got := make([]byte, len(all))
		if _, err := io.ReadFull(p.b, got); err != nil || !bytes.Equal(got, all) {
			p.t.Errorf("what is read is not what was written: %v", err)
		}
		go func() {
			time.Sleep(time.Second)
			p.b.Close()
		}()
		if _, err := p.a.Write(all); !errors.Is(err, syscall.EPIPE) {
			p.t.Errorf("a writer without a reader got %v", err)
		}
	})
}

// TestDial: which host an address reaches, and the errors that the dialer sees.
func TestDial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New()
		a, b := n.Host("a"), n.Host("b")
		l, err := b.Listen(t.Context(), "tcp", ":0")
		if err != nil {
			t.Fatal(err)
		}
		dial := func(address string) string {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			c, err := a.DialContext(ctx, "tcp", address)
			if err != nil {
				return err.Error()
			}
			return fmt.Sprint(c.RemoteAddr())
		}
		expect := func(what, address, want string) {
			t.Helper()
			if got := dial(address); got != want {
				t.Errorf("%s: %s, want %s", what, got, want)
			}
		}
		at := l.Addr().String()
		expect("who listens", at, at)
		expect("another port", "b:1", "dial tcp b:1: connect: connection refused")
		expect("unknown host", "c:1", "dial tcp c:1: lookup c: no such host")
		n.OneWay("b", "a", Link{Down: true})
		expect("response lost", at, "dial tcp "+at+": i/o timeout")
		time.AfterFunc(time.Second/2, func() { n.OneWay("b", "a", Link{}) })
		expect("link healed during the dial", at, at)
		if _, err := b.Listen(t.Context(), "tcp", at); !errors.Is(err, syscall.EADDRINUSE) {
			t.Errorf("the port is taken: %v", err)
		}
		b.Crash()
		expect("who has crashed", at, "dial tcp "+at+": i/o timeout")
		if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("a listener of a host that has crashed: %v", err)
		}
		if _, err := b.DialContext(t.Context(), "tcp", "a:1"); !errors.Is(err, errCrashed) {
			t.Errorf("a host that has crashed dials: %v", err)
		}
		if l, err = n.Host("b").Listen(t.Context(), "tcp", at); err != nil {
			t.Fatal(err)
		}
		expect("who is back", at, at)
		l.Close()
		expect("listener closed", at, "dial tcp "+at+": connect: connection refused")
	})
}

// TestLoopbackAddressAsName: a loopback address means the dialing host, unless another host has that name.
func TestLoopbackAddressAsName(t *testing.T) {
	n := New()
	for name, to := range map[string]string{"client": "127.0.0.9:80", "127.0.0.1": "127.0.0.1:80"} {
		l, err := n.Host(name).Listen(t.Context(), "tcp", ":80")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		c, err := n.Host("client").DialContext(t.Context(), "tcp", to)
		if err != nil || c.RemoteAddr() != l.Addr() {
			t.Errorf("a dial of %s does not reach %s: %v", to, l.Addr(), err)
		}
	}
}
