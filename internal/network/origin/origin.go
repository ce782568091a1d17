// Package origin decides which requests of web browsers an HTTP server accepts. Any page that a user opens can make the
// browser send requests to servers that only the user can reach, and with the user's client certificate.
//
// A browser's request is accepted if it comes from a listed origin, or from the server's own. The server's own origin
// excludes unknown host names without TLS: a page can point its own name at the server (DNS rebinding). Requests of
// other clients are accepted under any name.
//
// http.CrossOriginProtection is not enough: it accepts every GET, which includes websockets, and ignores DNS rebinding.
// The peer port also needs the rule, and the library does not link net/http.
package origin

import (
	"errors"
	"fmt"
	"net"
	"net/textproto"
	"net/url"
	"slices"
	"strings"
)

// Request is the head of an HTTP request.
type Request struct {
	Method, Host, Path string
	Header             textproto.MIMEHeader
	TLS                bool
}

// Policy is the rule for one server. The zero value lists no origin and no name.
type Policy struct {
	origins, names []string // normalized
}

// NewPolicy returns the policy of a server with these names, each a host, host:port or URL. The origin "*" lists all
// origins. The name "*" names no host: it is etcd's default, so it does not show that a user accepts DNS rebinding.
func NewPolicy(origins, names []string) Policy {
	var p Policy
	for _, o := range origins {
		p.origins = append(p.origins, normalize(o))
	}
	// A proxy in front of the server passes on the name of its listed origin.
	for _, name := range slices.Concat(names, origins) {
		if u, err := url.Parse(name); err == nil && u.Host != "" {
			name = u.Host
		}
		if name = HostName(name); name != "" && name != "*" {
			p.names = append(p.names, name)
		}
	}
	return p
}

// ListsAll reports whether every origin is listed.
func (p Policy) ListsAll() bool { return slices.Contains(p.origins, "*") }

// Lists reports whether pages of an origin may call the server.
func (p Policy) Lists(origin string) bool {
	return p.ListsAll() || origin != "" && slices.Contains(p.origins, normalize(origin))
}

// ErrUnknownHost is wrapped by the error for a request that may be the result of DNS rebinding.
var ErrUnknownHost = errors.New("browsers may not use the host name")

// Check returns an error, for the user of the browser, if the server must reject the request.
func (p Policy) Check(r Request) error {
	from := r.source()
	switch site := r.Header.Get("Sec-Fetch-Site"); {
	case !r.isFromBrowser() || p.Lists(from):
		return nil
	case !r.TLS && !p.isOwnName(HostName(r.Host)): // with TLS, the browser rejects the certificate for another name
		return fmt.Errorf("%w %q: use an IP address or https, or add the name to --host-whitelist",
			ErrUnknownHost, HostName(r.Host))
	case r.followsLinkToPage():
		return nil
	case from != "" && !r.isOwnOrigin(from):
		return fmt.Errorf("requests from pages of %q are not allowed: add the origin to --cors, or enter this URL in "+
			"the address bar", from)
	case site != "" && site != "same-origin" && site != "none":
		return errors.New("requests from pages of other origins are not allowed: enter this URL in the address bar")
	}
	return nil
}

// isFromBrowser cannot rely on Origin and Sec-Fetch-Site. A same-origin GET has no Origin, and browsers send
// Sec-Fetch-Site only with TLS or to the local host, so a GET after DNS rebinding has neither.
func (r Request) isFromBrowser() bool {
	if r.Header.Get("Origin") != "" || r.Header.Get("Sec-Fetch-Site") != "" || isBrowser(r.Header.Get("User-Agent")) {
		return true
	}
	// In Firefox a script can replace User-Agent and Accept-Language, but not remove the latter. Node.js sends it too,
	// along with Sec-Fetch-Mode, which no script can set.
	_, hasLanguage := r.Header["Accept-Language"]
	return r.isRead() && hasLanguage && r.Header.Get("Sec-Fetch-Mode") == ""
}

// isBrowser excludes the monitoring services and shells whose User-Agent starts like a browser's.
func isBrowser(userAgent string) bool {
	return strings.HasPrefix(userAgent, "Mozilla/") && !strings.Contains(userAgent, "(compatible;") &&
		!strings.Contains(userAgent, "PowerShell/")
}

func (r Request) isRead() bool { return r.Method == "GET" || r.Method == "HEAD" }

// source returns the origin of the page that has sent the request, or "" if the request does not say.
func (r Request) source() string {
	if origin := r.Header.Get("Origin"); origin != "" {
		return normalize(origin)
	}
	return normalize(r.Header.Get("Referer"))
}

// followsLinkToPage reports whether the browser opens the console or the playground in a window. Both are static files,
// which the page with the link cannot read. Without this, no link to them would work.
func (r Request) followsLinkToPage() bool {
	destination := r.Header.Get("Sec-Fetch-Dest")
	isWindow := destination == "document" || destination == "" && strings.HasPrefix(r.Header.Get("Accept"), "text/html")
	return isWindow && r.isRead() && r.Header.Get("Origin") == "" && (r.Path == "/" || r.Path == "/play")
}

func (r Request) isOwnOrigin(origin string) bool {
	if origin == normalize("https://"+r.Host) {
		return r.TLS || r.Header.Get("Sec-Fetch-Site") == "same-origin" // a proxy has terminated TLS
	}
	return !r.TLS && origin == normalize("http://"+r.Host)
}

func (p Policy) isOwnName(name string) bool {
	return net.ParseIP(name) != nil || name == "localhost" || strings.HasSuffix(name, ".localhost") ||
		slices.Contains(p.names, name)
}

// normalize returns a URL's origin as browsers send it: without a path, and without the scheme's default port.
func normalize(origin string) string {
	u, err := url.Parse(origin)
	if err != nil || u.Host == "" {
		return strings.ToLower(origin)
	}
	host := u.Host
	if u.Scheme == "http" && u.Port() == "80" || u.Scheme == "https" && u.Port() == "443" {
		host = strings.TrimSuffix(host, ":"+u.Port())
	}
	return strings.ToLower(u.Scheme + "://" + host)
}

// HostName returns the name or the address in a Host header, in lower case and without the port.
func HostName(host string) string {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	return strings.ToLower(strings.Trim(host, "[]"))
}
