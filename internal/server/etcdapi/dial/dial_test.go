package dial

import (
	"bytes"
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

// TestHost: a proxy can route calls by their host.
func TestHost(t *testing.T) {
	hosts := make(chan string, 1)
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { hosts <- r.Host }))
	s.EnableHTTP2 = true
	s.StartTLS()
	defer s.Close()
	call(t, s.URL)
	if got := <-hosts; "https://"+got != s.URL {
		t.Errorf("got %s, want that of %s", got, s.URL)
	}
}

// TestScheme: the headers of a call over TLS say https.
func TestScheme(t *testing.T) {
	s := httptest.NewTLSServer(nil) // which has a certificate
	defer s.Close()
	config := &tls.Config{Certificates: s.TLS.Certificates, NextProtos: []string{"h2"}}
	l, err := tls.Listen("tcp", "127.0.0.1:0", config)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	heard := make(chan []byte, 1)
	go func() {
		c, err := l.Accept()
		if err != nil {
			return
		}
		defer c.Close()
		c.Write([]byte{0, 0, 0, 4, 0, 0, 0, 0, 0}) // an empty SETTINGS frame
		var all []byte
		for b := make([]byte, 1024); err == nil && !bytes.Contains(all, post); {
			var n int
			n, err = c.Read(b)
			all = append(all, b[:n]...)
		}
		heard <- all
	}()
	call(t, "https://"+l.Addr().String())
	if got := <-heard; !bytes.Contains(got, append(post, 0x87)) { // 0x86 is http
		t.Errorf("the call starts with %q", got)
	}
}

// post is the method of a call in HPACK. The scheme follows.
var post = []byte{0x83}

// call makes a call that fails, because the server does not speak gRPC.
func call(t *testing.T, endpoint string) {
	t.Helper()
	anybody := func(string) *tls.Config { return &tls.Config{InsecureSkipVerify: true} }
	d := Dialer{Timeout: 10 * time.Second, TLS: anybody}
	conn, err := d.Endpoint(t.Context(), endpoint)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if conn.Invoke(t.Context(), "/a.b/C", nil, nil) == nil {
		t.Error("the call succeeded")
	}
}
