package devcluster

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/page/live"
	"github.com/balsa-raft/balsa/internal/server/listener"
)

// serveWebUI serves the web UI on the port below the first member's, or on any other if that is in use, and returns its
// URL. If it gets no port, the URL is empty and the cluster runs without it.
//
// That port has no TLS. With --tls the UI requires a secret, or it would bypass client certificates.
func (d *Cluster) serveWebUI(members *running) (url string, stop func()) {
	l, err := endpoint.FreeOnClose(net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", d.ClientPort-1)))
	if err != nil {
		l, err = net.Listen("tcp", "127.0.0.1:0")
	}
	if err != nil {
		return "", func() {}
	}
	handler := live.Handler(members, live.Options{Edit: true, Secret: d.pageSecret})
	s := &http.Server{Handler: listener.AccessPolicy{}.Guard(handler), ReadHeaderTimeout: 10 * time.Second}
	go s.Serve(l)
	return fmt.Sprintf("http://%v/", l.Addr()), func() { s.Close() }
}

// link returns the URL of the web UI, with its secret.
func (d *Cluster) link(url string) string {
	if d.pageSecret == "" {
		return url
	}
	return url + "#secret=" + d.pageSecret
}

// writeLink writes the link next to the client's key, and returns the file. The secret must stay out of the log, which
// has more readers.
func (d *Cluster) writeLink(url string) (file string, err error) {
	file = filepath.Join(d.certsDir(), "page.txt")
	osfile.Remove(file) // an existing file would keep its mode
	return file, os.WriteFile(file, []byte(d.link(url)+"\n"), 0o600)
}

// ServeHTTP forwards a request to a running member.
func (r *running) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	if s := r.any(); s != nil {
		s.Calls().ServeHTTP(w, request)
	} else {
		http.Error(w, "No member is running.", http.StatusServiceUnavailable)
	}
}
