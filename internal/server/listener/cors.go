package listener

import (
	"errors"
	"fmt"
	"net/http"
	"net/textproto"
	"slices"

	"github.com/balsa-raft/balsa/internal/network/origin"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// AccessPolicy says which HTTP requests a server accepts. The zero value is that of the default settings.
type AccessPolicy struct {
	browsers origin.Policy
	hosts    []string // the only hosts of plaintext requests, from any client; nil allows all
}

// NewAccessPolicy returns the policy of the client listeners.
func NewAccessPolicy(s *settings.Settings) AccessPolicy {
	names := slices.Concat(s.HostWhitelist, s.AdvertiseClientURLs, s.ListenClients, s.ListenClientHTTP, s.ListenHTTP)
	a := AccessPolicy{browsers: origin.NewPolicy(s.CORS, names)}
	if !slices.Contains(s.HostWhitelist, "*") {
		for _, host := range s.HostWhitelist {
			a.hosts = append(a.hosts, origin.HostName(host))
		}
	}
	return a
}

// OnlyForBrowsers returns a without its effect on other clients. As in etcd, probes reach the metrics listeners under
// any name.
func (a AccessPolicy) OnlyForBrowsers() AccessPolicy { return AccessPolicy{browsers: a.browsers} }

// Guard passes the requests that the policy accepts to h, and responds to CORS preflight requests.
func (a AccessPolicy) Guard(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if a.hosts != nil && r.TLS == nil && !slices.Contains(a.hosts, origin.HostName(r.Host)) {
			http.Error(w, fmt.Sprintf("Host %q is not allowed: add it to --host-whitelist, or use a name that is "+
				"listed there.", r.Host), http.StatusMisdirectedRequest)
			return
		}
		err := a.browsers.Check(origin.Request{
			Method: r.Method, Host: r.Host, Path: r.URL.Path, Header: textproto.MIMEHeader(r.Header), TLS: r.TLS != nil,
		})
		switch from := r.Header.Get("Origin"); {
		case errors.Is(err, origin.ErrUnknownHost):
			http.Error(w, err.Error(), http.StatusMisdirectedRequest)
			return
		case err != nil:
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		case a.browsers.ListsAll():
			allowOrigin(w, "*")
		case a.browsers.Lists(from):
			allowOrigin(w, from)
			w.Header().Add("Vary", "Origin")
		case !a.browsers.Lists(r.Referer()):
			// Without TLS, a page can hide its origin in a GET for an image or a script. This makes the browser drop
			// the response.
			w.Header().Set("Cross-Origin-Resource-Policy", "same-origin")
		}
		if r.Method != http.MethodOptions {
			h.ServeHTTP(w, r)
		}
	})
}

func allowOrigin(w http.ResponseWriter, origin string) {
	w.Header().Set("Access-Control-Allow-Methods", "POST, GET, OPTIONS, PUT, DELETE")
	w.Header().Set("Access-Control-Allow-Origin", origin)
	w.Header().Set("Access-Control-Allow-Headers", "accept, content-type, authorization")
}
