package endpoint

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// peerURLBytesMax is the length of the longest address that Raft accepts.
const peerURLBytesMax = 255

// ErrMalformed is the result of CheckMemberURL for a URL that etcd rejects too.
var ErrMalformed = errors.New("malformed URL")

// PeerURL returns the canonical form of a member's URL: http://HOST:PORT, https://HOST:PORT, unix://PATH or
// unixs://PATH. Member IDs are derived from it, so all members must spell an address the same way. It rejects URLs
// that no peer could dial.
func PeerURL(s string) (string, error) {
	u, err := InitialPeerURL(s)
	if err == nil && !IsDialable(u) {
		return "", fmt.Errorf("%q, %s", Redact(s), Undialable)
	}
	return u, err
}

// PeerURLs parses a comma-separated list of peer URLs.
func PeerURLs(value string) (urls []string, err error) {
	for _, s := range strings.Split(value, ",") {
		u, err := PeerURL(s)
		if err != nil {
			return nil, fmt.Errorf("contains %w", err)
		}
		if !slices.Contains(urls, u) {
			urls = append(urls, u)
		}
	}
	return urls, nil
}

// Undialable is the explanation for a URL that fails IsDialable.
const Undialable = "which is a wildcard address or has port 0, so peers cannot dial it: use the address at which the " +
	"other members reach this one"

// IsDialable reports whether a URL is a socket, or names a host and a port.
func IsDialable(peerURL string) bool {
	address := AddressOf(peerURL)
	return toDialable(address) == address
}

// toDialable replaces a wildcard address with the loopback address, as the kernel does, and port 0 with the default
// port. Raft rejects a member with either.
func toDialable(address string) string {
	host, port, err := net.SplitHostPort(address)
	if err != nil || IsSocket(address) {
		return address
	}
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = "127.0.0.1"
	} else if port != "0" {
		return address
	}
	if port == "0" {
		port = "2380"
	}
	return net.JoinHostPort(host, port)
}

// InitialPeerURL is PeerURL for the bootstrap settings. It also accepts URLs that are not dialable: as in etcd, a sole
// member may have one.
func InitialPeerURL(s string) (string, error) {
	u, err := url.Parse(strings.TrimSpace(s))
	switch {
	case err != nil:
		return "", fmt.Errorf("%q is not a URL: use http://HOST:PORT", Redact(s))
	case isUnix(u.Scheme):
		return socketURL(strings.TrimSpace(s))
	case !isHTTP(u.Scheme):
		return "", fmt.Errorf("%q: use http://HOST:PORT or https://HOST:PORT", Redact(s))
	case exceedsHostPort(u) || u.Fragment != "":
		return "", fmt.Errorf("%q has more than a host and a port: use http://HOST:PORT", Redact(s))
	}
	address, err := canonical(u.Host)
	if err != nil {
		return "", fmt.Errorf("%q %w", Redact(s), err)
	}
	return u.Scheme + "://" + address, nil
}

const enableTLS = ", or first restart each member with --peer-cert-file, --peer-key-file and --peer-trusted-ca-file"

// CheckMemberURL checks a peer URL that a client wants to record for a member. tls says whether the peers use TLS.
// Every error but ErrMalformed explains why a URL that etcd accepts cannot work here.
func CheckMemberURL(s string, tls bool) error {
	u, err := url.Parse(s)
	switch {
	case err != nil || !isHTTP(u.Scheme) && !isUnix(u.Scheme):
		return ErrMalformed
	case u.Scheme == "https" && !tls:
		return errors.New("peer TLS is not enabled, use http://HOST:PORT" + enableTLS)
	case u.Scheme == "unixs" && !tls:
		return errors.New("peer TLS is not enabled, use unix://PATH" + enableTLS)
	case isUnix(u.Scheme):
		_, err := socketURL(s)
		return err
	}
	host, port, err := net.SplitHostPort(u.Host)
	ip := net.ParseIP(host)
	switch {
	case err != nil || u.Path != "":
		return ErrMalformed
	case host == "" || port == "" || port == "0" || u.RawQuery != "" || u.User != nil:
		return errors.New("use http://HOST:PORT")
	case ip != nil && ip.IsUnspecified():
		return fmt.Errorf("%s is a wildcard address, which peers cannot dial", host)
	case len(s) > peerURLBytesMax:
		return fmt.Errorf("a URL has %d bytes, the limit is %d", len(s), peerURLBytesMax)
	}
	return nil
}

// PeerAddress returns the host:port or unix://PATH to dial for a peer URL, or "" if it has none.
func PeerAddress(peerURL string) string {
	address := AddressOf(peerURL)
	if _, _, err := net.SplitHostPort(address); err != nil && !IsSocket(address) {
		return ""
	}
	return toDialable(address)
}

// SamePeer reports whether two peer URLs have the same address, regardless of spelling and TLS.
func SamePeer(a, b string) bool {
	if a == b {
		return true
	}
	one, err := PeerURL(a)
	other, err2 := PeerURL(b)
	return err == nil && err2 == nil && PeerAddress(one) == PeerAddress(other)
}

// socketURL returns the canonical form of a unix or unixs URL.
func socketURL(s string) (string, error) {
	address := AddressOf(s)
	_, file := Split(address)
	one := URLOf(address, strings.HasPrefix(strings.ToLower(s), "unixs:"))
	switch limit := len(syscall.RawSockaddrUnix{}.Path) - 1; {
	case file == "" || strings.ContainsAny(s, "?#%@") || AddressOf(one) != address:
		return "", fmt.Errorf("%q: use unix://PATH or unixs://PATH, without ?, #, @ and %%", s)
	case len(file) > limit:
		return "", fmt.Errorf("%q has a path of %d bytes, the limit for a socket is %d", s, len(file), limit)
	case strings.ContainsFunc(file, func(c rune) bool { return c <= ' ' || c > '~' }):
		// The peer handshake would reject it: see wire.CheckAddress.
		return "", fmt.Errorf("%q: the path may contain only visible ASCII characters", s)
	}
	return one, nil
}

// canonical returns the canonical form of host:port.
func canonical(address string) (string, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil || port == "" {
		return "", errors.New("has no port: use http://HOST:PORT")
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return "", fmt.Errorf("has port %s: use a port between 1 and 65535", port)
	}
	host = strings.ToLower(host)
	if ip, err := netip.ParseAddr(host); err == nil {
		host = ip.Unmap().String()
	}
	return net.JoinHostPort(host, strconv.FormatUint(number, 10)), nil
}

// IsName reports whether the host of an address is a DNS name, which can follow its server to another IP address.
func IsName(address string) bool {
	host, _, err := net.SplitHostPort(address)
	_, notIP := netip.ParseAddr(host)
	return err == nil && !IsSocket(address) && notIP != nil && host != "" && !strings.EqualFold(host, "localhost")
}
