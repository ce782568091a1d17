package dev

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/balsa-raft/balsa/page/live"
	"github.com/balsa-raft/balsa/server"
)

// serveWebUI serves the pages for people on the port before the first member's, or on any other if that is taken. It
// returns their address. The pages are no part of the cluster: without a port for them it runs as well, and there is no
// address.
//
// That port has no TLS. So that nobody gets around the clients' certificates, with --tls the page demands a secret.
func (d *Cluster) serveWebUI(servers []*server.Server) (url string, end func()) {
	l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", d.ClientPort-1))
	if err != nil {
		l, err = net.Listen("tcp", "127.0.0.1:0")
	}
	if err != nil {
		return "", func() {}
	}
	handler := live.Handler(anyOf(servers), live.Options{Edit: true, Secret: d.pageSecret})
	s := &http.Server{Handler: handler, ReadHeaderTimeout: 10 * time.Second}
	go s.Serve(l)
	return fmt.Sprintf("http://%v/", l.Addr()), func() { s.Close() }
}

// link returns what people open to see the page at url.
func (d *Cluster) link(url string) string {
	if d.pageSecret == "" {
		return url
	}
	return url + "#secret=" + d.pageSecret
}

// writeLink writes a link with a secret beside the client's key, and returns the file. Logs are read by more people.
func (d *Cluster) writeLink(url string) (file string, err error) {
	file = filepath.Join(d.certsDir(), "page.txt")
	os.Remove(file) // its mode would stay
	return file, os.WriteFile(file, []byte(d.link(url)+"\n"), 0o600)
}

// anyOf passes calls on to the first server that runs.
func anyOf(servers []*server.Server) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for _, s := range servers {
			if s.Err() == nil {
				s.Calls().ServeHTTP(w, r)
				return
			}
		}
		http.Error(w, "No member runs.", http.StatusServiceUnavailable)
	})
}
