package peerquery

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/textproto"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/base/buildinfo"
	"github.com/balsa-raft/balsa/raft"
)

// A member has no fallbacks for old releases, so it must not exchange messages with them (ADR 46). The handshake names
// no release, and those before 0.8.0 do not know releaseForm. They are told apart by their responses to other queries.

// The oldest releases that can be in a cluster with this one. The libraries of 0.6.0 and 0.7.0 have one protocol.
const oldestLibrary, oldestServer = "0.6.0", "0.7.0"

// ErrTooOld is wrapped by the error of Release.Check for a peer that must be rejected.
var ErrTooOld = errors.New("too old for a cluster with this release")

// ErrUndecided is the error of Release.Check for a peer that may be too old. It can be told once the peer has a log.
var ErrUndecided = errors.New("the peer's release is not known yet")

// Dialer is a transport.Config.
type Dialer interface {
	Transport
	Connect(ctx context.Context, address string) (net.Conn, error)
}

// ReleaseQuery finds out whether peers are too old.
type ReleaseQuery struct {
	Dialer Dialer
	// OfServer means that the peers are servers, and report Balsa's version rather than an application's.
	OfServer bool
	Timeout  time.Duration // of each exchange
}

// Release is what a running member has revealed about its release.
type Release struct {
	Cluster uint64
	Member  raft.NodeID // zero for 0.2.0 and earlier

	address     string
	tooOld      string // the name of a release that is too old, or ""
	oldest      string // that is not
	isUndecided bool
}

// Check returns nil if the peer can be in a cluster with this release.
func (r Release) Check() error {
	switch {
	case r.tooOld != "":
		peer := "the member"
		if r.Member != 0 {
			peer = "member " + r.Member.Hex()
		}
		return fmt.Errorf("%s at %s runs Balsa %s, which is %w, %s: upgrade through 0.7.0, or stop all members and "+
			"upgrade them together. Every member needs %s or later", peer, r.address, r.tooOld, ErrTooOld,
			buildinfo.Release(), r.oldest)
	case r.isUndecided:
		return ErrUndecided
	}
	return nil
}

// Run queries the member at an address. An error is no evidence of age: a server that is down, is waiting, or is etcd
// does not respond.
func (q ReleaseQuery) Run(ctx context.Context, address string) (Release, error) {
	r, err := q.askMember(ctx, address)
	r.address, r.oldest = address, oldestLibrary
	if q.OfServer {
		r.oldest = oldestServer
	}
	return r, err
}

func (q ReleaseQuery) askMember(ctx context.Context, address string) (Release, error) {
	ask := func(form string) (Lookup, error) {
		ctx, cancel := context.WithTimeout(ctx, q.Timeout)
		defer cancel()
		return At(ctx, q.Dialer, address).FindAddress(form)
	}
	named, err := ask(releaseForm)
	if err != nil || named.Member != 0 {
		return Release{Cluster: named.Cluster, Member: named.Member}, err
	}
	self, err := ask(labelsForm)
	r := Release{Cluster: self.Cluster, Member: self.Member}
	switch {
	case err != nil:
		return r, err
	case self.Cluster == 0: // it waits to be added
		r.isUndecided = true
		return r, nil
	case self.Member == 0 && self.Version > 0: // any release responds with zeros while it waits for its replacement
		r.tooOld = "0.2.0 or earlier"
		return r, nil
	}
	// No group has the number zero, so 0.6.0 responds with zeros. Earlier releases send their configuration's index.
	archived, err := ask(fmt.Sprintf(archivedForm, 0, 0, 0))
	if err != nil {
		return r, err
	}
	if archived.Version > 0 {
		r.tooOld = "0.5.0 or earlier"
		return r, nil
	}
	r.isUndecided = self.Version == 0
	if !q.OfServer {
		return r, nil
	}
	version, err := q.askVersion(ctx, address)
	minor, isRelease := minorOf(version)
	if isRelease && (minor == 6 || minor < 6 && r.isUndecided) { // the responses above disprove any other low number
		r.tooOld = version
	}
	r.isUndecided = r.isUndecided && !isRelease
	return r, err
}

// minorOf parses the versions that releases up to 0.7.0 give themselves. It rejects pseudo-versions and the output of
// git describe, which name the previous tag.
func minorOf(version string) (minor uint, ok bool) {
	version = strings.TrimSuffix(strings.TrimPrefix(version, "v"), "-dev")
	var patch uint
	_, err := fmt.Sscanf(version, "0.%d.%d", &minor, &patch)
	return minor, err == nil && minor > 0 && version == fmt.Sprintf("0.%d.%d", minor, patch)
}

// versionBytesMax bounds the response to GET /version.
const versionBytesMax = 4 << 10

// askVersion gets /version from a server's peer port. It avoids net/http, which the library does not link.
func (q ReleaseQuery) askVersion(ctx context.Context, address string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, q.Timeout)
	defer cancel()
	conn, err := q.Dialer.Connect(ctx, address)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if _, err := io.WriteString(conn, "GET /version HTTP/1.1\r\nHost: balsa\r\n\r\n"); err != nil {
		return "", err
	}
	response := textproto.NewReader(bufio.NewReader(io.LimitReader(conn, versionBytesMax)))
	if _, err := response.ReadLine(); err != nil { // a server that is starting closes the connection
		return "", fmt.Errorf("get /version: %w", err)
	}
	if _, err := response.ReadMIMEHeader(); err != nil {
		return "", fmt.Errorf("get /version: %w", err)
	}
	var document struct{ Balsa string }
	if err := json.NewDecoder(response.R).Decode(&document); err != nil {
		return "", fmt.Errorf("get /version: %w", err)
	}
	return document.Balsa, nil
}

// serveRelease returns the fields of the response to releaseForm: the member, and the release's major and minor number.
func serveRelease(self Lookup) (member raft.NodeID, major uint64, minor raft.Index) {
	fmt.Sscanf(buildinfo.Release(), "%d.%d", &major, (*uint64)(&minor)) // a test checks the constant
	return self.Member, major, minor
}
