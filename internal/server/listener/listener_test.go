package listener

import (
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/base/ratelog"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/platform"
)

// TestDoors: the forms of a listen address, and what the member then serves there and advertises.
func TestDoors(t *testing.T) {
	long.Test(t)
	files, client := testcerts.ServerAndClient(t)
	socket := filepath.Join(t.TempDir(), "s")
	for _, test := range []struct {
		addresses         []string
		urls              string // without ports
		plaintext, secure bool   // whether clients without and with TLS are accepted
	}{
		{[]string{"127.0.0.1:0"}, "http://127.0.0.1", true, false},
		{[]string{"http://127.0.0.1:0"}, "http://127.0.0.1", true, false},
		{[]string{"https://127.0.0.1:0"}, "https://127.0.0.1", false, true},
		{[]string{"unix://" + socket}, "unix://" + socket, true, false},
		{[]string{"unix://" + socket, "unixs://" + socket}, "unixs://" + socket + " unix://" + socket, true, true},
		{[]string{"unixs://" + socket, "unix://" + socket}, "unixs://" + socket + " unix://" + socket, true, true},
	} {
		all, err := Listen(platform.Env{}.Listen, test.addresses, files.Accept())
		if err != nil || len(all) != 1 {
			t.Fatalf("%v: %d doors, %v", test.addresses, len(all), err)
		}
		d := all[0]
		var urls []string
		for _, u := range d.URLs() {
			urls = append(urls, strings.Split(u, ":"+fmt.Sprint(portOf(d.Addr())))[0])
		}
		if got := strings.Join(urls, " "); got != test.urls {
			t.Errorf("%v: %s, want %s", test.addresses, got, test.urls)
		}
		if got := isServed(t, d, nil); got != test.plaintext {
			t.Errorf("%v, without TLS: %v, want %v", test.addresses, got, test.plaintext)
		}
		if got := isServed(t, d, client.Dial("127.0.0.1")); got != test.secure {
			t.Errorf("%v, with TLS: %v, want %v", test.addresses, got, test.secure)
		}
		d.Close()
	}
	two, err := Listen(platform.Env{}.Listen, []string{"http://127.0.0.1:0", "https://127.0.0.1:0"}, files.Accept())
	if err != nil || len(two) != 2 || len(two[0].URLs()) != 1 || len(two[1].URLs()) != 1 {
		t.Errorf("two ephemeral ports: %v, %v", two, err)
	}
	closeAll(two)
	for _, address := range []string{"ftp://x:1", "unix://", "https://127.0.0.1:0"} {
		if all, err := Listen(platform.Env{}.Listen, []string{"127.0.0.1:0", address}, nil); err == nil {
			closeAll(all)
			t.Errorf("%s was accepted", address)
		}
	}
}

// TestHTTPWithAndWithoutTLS: probes are served on one port with and without TLS, if both URLs are named.
func TestHTTPWithAndWithoutTLS(t *testing.T) {
	files, client := testcerts.ServerAndClient(t)
	address := loopback.Address(t)
	all, err := Listen(platform.Env{}.Listen, []string{"http://" + address, "https://" + address}, files.Accept())
	if err != nil {
		t.Fatal(err)
	}
	rejections := NewRejections(slog.Default())
	s := NewHTTP(http.HandlerFunc(func(w http.ResponseWriter,
		r *http.Request) {
		fmt.Fprint(w, rpcinfo.VerifiedCommonName(r.TLS))
	}),
		AccessPolicy{}, rejections)
	served := make(chan error)
	go func() { served <- s.Serve(all[0].HTTP(rejections)) }()
	web := http.Client{Transport: &http.Transport{TLSClientConfig: client.Dial("127.0.0.1")}}
	for url, want := range map[string]string{"http://" + address: "", "https://" + address: "client"} {
		r, err := web.Get(url)
		if err != nil {
			t.Fatal(err)
		}
		if text, _ := io.ReadAll(r.Body); r.StatusCode != 200 || string(text) != want {
			t.Errorf("%s: %s %s", url, r.Status, text)
		}
		r.Body.Close()
	}
	web.CloseIdleConnections()
	s.Close()
	if err := <-served; err != http.ErrServerClosed {
		t.Error(err)
	}
}

func portOf(a net.Addr) int {
	if tcp, ok := a.(*net.TCPAddr); ok {
		return tcp.Port
	}
	return 0
}

// isServed reports whether the listener receives a client's request.
func isServed(t *testing.T, d Listener, secure *tls.Config) bool {
	t.Helper()
	c, err := net.Dial(d.Addr().Network(), d.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	accepted, err := d.Accept()
	if err != nil {
		t.Fatal(err)
	}
	accepted.SetDeadline(time.Now().Add(time.Second)) // one side may wait for the other
	sent := make(chan bool)
	go func() {
		if secure != nil {
			c = tls.Client(c, secure)
		}
		io.WriteString(c, "GET")
		c.Close()
		close(sent)
	}()
	defer func() { accepted.Close(); <-sent }()
	established, err := d.handshake(accepted)
	if err != nil {
		return false
	}
	heard, _ := io.ReadAll(established)
	return string(heard) == "GET"
}

// TestSocketLeftBehind: the stale socket of a killed server is replaced, and that of a running server is not.
func TestSocketLeftBehind(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	killed, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	killed.(*net.UnixListener).SetUnlinkOnClose(false)
	if _, err := Listen(platform.Env{}.Listen, []string{"unix://" + socket}, nil); err == nil {
		t.Error("the socket of a running server was replaced")
	}
	killed.Close()
	again, err := Listen(platform.Env{}.Listen, []string{"unix://" + socket}, nil)
	if err != nil {
		t.Fatal(err)
	}
	closeAll(again)
	if err := os.WriteFile(socket, []byte("data"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Listen(platform.Env{}.Listen, []string{"unix://" + socket}, nil); err == nil {
		t.Error("a regular file was mistaken for a socket")
	}
	if b, _ := os.ReadFile(socket); string(b) != "data" {
		t.Error("a file was deleted")
	}
}

// TestManyRejectedConnections: some of the rejected connections are logged, along with their total.
func TestManyRejectedConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		s := NewRejections(slog.New(slog.NewTextHandler(&log, nil)))
		for range 3 * ratelog.Burst {
			s.record("a:1", errNoTLS)
		}
		time.Sleep(ratelog.Period)
		s.record("a:1", errNoTLS)
		if got := strings.Count(log.String(), "rejected"); got != ratelog.Burst+1 {
			t.Errorf("%d lines", got)
		}
		if !strings.Contains(log.String(), fmt.Sprintf("others-since-the-last-line=%d", 2*ratelog.Burst)) {
			t.Errorf("the log does not say how many there were:\n%s", &log)
		}
	})
}
