package s3

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/archive/objstore"
	"github.com/balsa-raft/balsa/transport/memnet"
)

const (
	mockURL = "s3://bucket/p?region=r&endpoint=http://store.test"
	object  = "BLSa\x01data"
)

// mock serves every host name on an in-memory network, in simulated time. Port 443 offers HTTP/2.
type mock struct {
	direct, retrying objstore.ObjectStore
	// dial, if set, is called before each connection. Its results replace that connection, unless both are nil.
	dial func(ctx context.Context, address string) (net.Conn, error)

	mu       sync.Mutex
	script   []http.HandlerFunc // one for each request; the last one repeats
	requests []*http.Request
}

func (m *mock) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	m.mu.Lock()
	serve := m.script[min(len(m.requests), len(m.script)-1)]
	m.requests = append(m.requests, r.Clone(r.Context()))
	m.mu.Unlock()
	serve(w, r)
}

// seen returns a property of each request so far.
func (m *mock) seen(property func(*http.Request) string) (all []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range m.requests {
		all = append(all, property(r))
	}
	return all
}

type script = []http.HandlerFunc

var exampleCertificate = sync.OnceValues(func() ([]tls.Certificate, *x509.CertPool) {
	server, roots := httptest.NewTLSServer(nil), x509.NewCertPool()
	defer server.Close()
	roots.AddCert(server.Certificate())
	return server.TLS.Certificates, roots
})

func withMock(t *testing.T, url string, s script, test func(*testing.T, *mock)) {
	certificates, roots := exampleCertificate()
	synctest.Test(t, func(t *testing.T) {
		m, host := &mock{script: s}, memnet.New().Host("mock")
		plain, _ := host.Listen(t.Context(), "tcp", ":80")
		secure, _ := host.Listen(t.Context(), "tcp", ":443")
		server := http.Server{Handler: m, ErrorLog: log.New(io.Discard, "", 0)}
		defer server.Close()
		go server.Serve(plain)
		config := &tls.Config{Certificates: certificates, NextProtos: []string{"h2", "http/1.1"}}
		go server.Serve(tls.NewListener(secure, config))
		a, err := openURL(url, Options{Dial: func(ctx context.Context, _, address string) (net.Conn, error) {
			if m.dial != nil {
				if conn, err := m.dial(ctx, address); conn != nil || err != nil {
					return conn, err
				}
			}
			_, port, _ := net.SplitHostPort(address)
			return host.DialContext(ctx, "tcp", "mock:"+port)
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer archive.CloseIdle(a.Store)
		transport := objstore.Adapt(a.Store).(*Store).client.http.Transport.(*http.Transport)
		transport.Proxy = nil
		transport.TLSClientConfig.RootCAs, transport.TLSClientConfig.ServerName = roots, "example.com"
		m.direct, m.retrying = a.Store, objstore.Export(a.Objects().Store)
		test(t, m)
	})
}

// respond takes headers as "Name: value".
func respond(status int, body string, headers ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		w.Header()["Content-Type"] = nil
		for _, header := range headers {
			name, value, _ := strings.Cut(header, ": ")
			w.Header().Set(name, value)
		}
		w.WriteHeader(status)
		io.WriteString(w, body)
	}
}

func reject(status int, code string, headers ...string) http.HandlerFunc {
	code, message, _ := strings.Cut(code, ": ")
	const document = "<?xml version='1.0' encoding='UTF-8'?><Error><Code>%s</Code><Message>%s</Message></Error>"
	return respond(status, fmt.Sprintf(document, code, message), headers...)
}

func listingOf(elements string, keys ...string) string {
	for _, key := range keys {
		elements += "<Contents><Key>" + key + "</Key></Contents>"
	}
	return `<ListBucketResult xmlns="http://doc.s3.amazonaws.com/2006-03-01"><Name>bucket</Name>` + elements +
		"</ListBucketResult>"
}

func listed(elements string, keys ...string) http.HandlerFunc {
	return respond(200, listingOf(elements, keys...))
}

func continued(token string) string {
	return "<IsTruncated>true</IsTruncated><NextContinuationToken>" + token + "</NextContinuationToken>"
}

type operation func(context.Context, objstore.ObjectStore) error

func put(ctx context.Context, s objstore.ObjectStore) error    { return s.Put(ctx, "a", []byte(object)) }
func remove(ctx context.Context, s objstore.ObjectStore) error { return s.Delete(ctx, "a") }

func get(ctx context.Context, s objstore.ObjectStore) error {
	_, err := s.Get(ctx, "a")
	return err
}

func list(ctx context.Context, s objstore.ObjectStore) error {
	_, err := s.List(ctx, "log/", "log/")
	return err
}
