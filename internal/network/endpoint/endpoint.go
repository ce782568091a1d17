// Package endpoint parses the URLs and addresses of clients and peers. It uses only the standard library.
//
// An address is host:port or unix://PATH. A URL adds a scheme that selects TLS: http, https, unix or unixs. Each kind
// of input has its own parser, because etcd accepts different forms for each:
//
//	ParseListen     a listen address in a server's Settings
//	CheckURL        a URL in a server flag, such as --listen-client-urls
//	Normalize       an endpoint that a client dials
//	PeerURL         a peer URL in an argument
//	InitialPeerURL  a peer URL in a server flag
//	CheckMemberURL  a peer URL in a MemberAdd or MemberUpdate request
package endpoint

import (
	"fmt"
	"net"
	"net/url"
	"path"
	"regexp"
	"strings"
)

// socketPrefix starts the address of a Unix socket, with or without TLS.
const socketPrefix = "unix://"

// Endpoint is a parsed address or URL.
type Endpoint struct {
	Network, Address string // as package net takes them
	Secure           bool   // the scheme selects TLS
}

// ServerName returns the name that the server's certificate must contain. For a socket it is the file name without a
// port, as in etcd's clients. It is empty for a TCP address without a port.
func (e Endpoint) ServerName() string {
	name := e.Address
	if e.Network == "unix" {
		name = path.Base(name)
	}
	if host, _, err := net.SplitHostPort(name); err == nil || e.Network == "tcp" {
		return host
	}
	return name
}

// Authority returns the server's name for request headers.
func (e Endpoint) Authority() string {
	if e.Network == "unix" {
		return "localhost"
	}
	return e.Address
}

// IsSocket reports whether address is unix://PATH.
func IsSocket(address string) bool { return strings.HasPrefix(address, socketPrefix) }

// IsSecure reports whether a URL uses TLS.
func IsSecure(u string) bool { return strings.HasPrefix(u, "https:") || strings.HasPrefix(u, "unixs:") }

// userinfo matches NAME:PASSWORD@ at the start of a URL or an address, also if the password is not escaped.
var userinfo = regexp.MustCompile(`^(\s*[A-Za-z]+://)?.*@`)

// WithoutUserinfo removes NAME:PASSWORD@ from a URL or an address, which need not be valid.
func WithoutUserinfo(s string) string { return replaceUserinfo(s, "") }

// Redact masks NAME:PASSWORD@ in a URL or an address, which need not be valid, so that an error can quote it.
func Redact(s string) string { return replaceUserinfo(s, "***@") }

func replaceUserinfo(s, with string) string {
	if scheme, _, _ := cutScheme(strings.TrimSpace(s)); isUnix(scheme) { // a socket's path may contain @
		return s
	}
	return userinfo.ReplaceAllString(s, "${1}"+with)
}

// IsLocal reports whether only this host can reach address: it is a Unix socket, localhost or a loopback IP address.
func IsLocal(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	return IsSocket(address) || strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback()
}

// Split returns the network and the address that package net takes.
func Split(address string) (network, rest string) {
	if file, ok := strings.CutPrefix(address, socketPrefix); ok {
		return "unix", file
	}
	return "tcp", address
}

// AddressOf returns the address in a URL, or "" if text is not a URL. As in etcd, unix://localhost:2380 is the file
// localhost:2380 in the working directory.
func AddressOf(text string) string {
	u, err := url.Parse(text)
	switch {
	case err != nil:
		return ""
	case isUnix(u.Scheme):
		return socketPrefix + socketPath(u)
	}
	return u.Host
}

// URLOf returns the URL of an address, with or without TLS.
func URLOf(address string, secure bool) string {
	scheme, rest := Split(address)
	if scheme == "tcp" {
		scheme = "http"
	}
	if secure {
		scheme += "s"
	}
	return scheme + "://" + rest
}

// ParseListen parses a listen address: host:port, or a URL.
func ParseListen(s string) (Endpoint, error) {
	if _, _, ok := cutScheme(s); !ok {
		return Endpoint{Network: "tcp", Address: s}, nil
	}
	u, err := url.Parse(s)
	if err != nil {
		return Endpoint{}, fmt.Errorf("%q is not a URL: use http://HOST:PORT", Redact(s))
	}
	e := Endpoint{Network: "tcp", Address: u.Host, Secure: isSecure(u.Scheme)}
	switch {
	case isUnix(u.Scheme):
		e.Network, e.Address = "unix", socketPath(u)
	case !isHTTP(u.Scheme):
		return Endpoint{}, fmt.Errorf("%q: the scheme must be http, https, unix or unixs", Redact(s))
	}
	if e.Address == "" {
		return Endpoint{}, fmt.Errorf("%q has no address to listen on", Redact(s))
	}
	return e, nil
}

// CheckURL checks a listen or advertise URL. Unlike PeerURL it accepts wildcard addresses and port 0.
func CheckURL(s string) error {
	u, err := url.Parse(s)
	switch {
	case err != nil:
		return fmt.Errorf("%q, which is not a URL: use http://HOST:PORT", Redact(s))
	case isUnix(u.Scheme) && socketPath(u) != "":
		return nil
	case !isHTTP(u.Scheme):
		return fmt.Errorf("%q: use http://HOST:PORT or https://HOST:PORT", Redact(s))
	case exceedsHostPort(u):
		return fmt.Errorf("%q with more than a host and a port: use http://HOST:PORT", Redact(s))
	}
	if _, port, err := net.SplitHostPort(u.Host); err != nil || port == "" {
		return fmt.Errorf("%q without a port: use http://HOST:PORT", Redact(s))
	}
	return nil
}

// Normalize returns the canonical form of a client's endpoint: host:port, https://host:port, unix://PATH or
// unixs://PATH. If s has no scheme, secure selects TLS.
func Normalize(s string, secure bool) (string, error) {
	scheme, rest, ok := cutScheme(s)
	switch {
	case !ok && secure:
		scheme, rest = "https", s
	case !ok:
		scheme, rest = "http", s
	}
	switch {
	case isUnix(scheme) && rest == "":
		return "", fmt.Errorf("%q: use %s:// followed by the path of a socket", s, scheme)
	case isUnix(scheme):
		return scheme + "://" + rest, nil
	case !isHTTP(scheme):
		return "", fmt.Errorf("%q: use HOST:PORT, http://HOST:PORT or https://HOST:PORT", Redact(s))
	}
	if u, err := url.Parse(scheme + "://" + rest); err == nil {
		rest = u.Host
	}
	if host, port, err := net.SplitHostPort(rest); err != nil || port == "" || host == "" {
		return "", fmt.Errorf("%q: use HOST:PORT", Redact(s))
	}
	if scheme == "https" {
		return "https://" + rest, nil
	}
	return rest, nil
}

// Of returns the Endpoint for a result of Normalize.
func Of(normalized string) Endpoint {
	scheme, rest, ok := strings.Cut(normalized, "://")
	if !ok {
		scheme, rest = "http", normalized
	}
	e := Endpoint{Network: "tcp", Address: rest, Secure: isSecure(scheme)}
	if isUnix(scheme) {
		e.Network = "unix"
	}
	return e
}

// cutScheme also recognizes unix:PATH, which has no slashes. "unixbox:2379" is a host and a port.
func cutScheme(s string) (scheme, rest string, ok bool) {
	scheme, rest, ok = strings.Cut(s, "://")
	if !ok && (strings.HasPrefix(s, "unix:") || strings.HasPrefix(s, "unixs:")) {
		return strings.Cut(s, ":")
	}
	return scheme, rest, ok
}

func isUnix(scheme string) bool   { return scheme == "unix" || scheme == "unixs" }
func isHTTP(scheme string) bool   { return scheme == "http" || scheme == "https" }
func isSecure(scheme string) bool { return scheme == "https" || scheme == "unixs" }

func socketPath(u *url.URL) string { return u.Host + u.Path + u.Opaque }

func exceedsHostPort(u *url.URL) bool {
	return strings.Trim(u.Path, "/") != "" || u.RawQuery != "" || u.User != nil
}
