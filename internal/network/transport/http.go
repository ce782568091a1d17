package transport

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/textproto"
	"slices"
	"strconv"
	"strings"

	"github.com/balsa-raft/balsa/internal/network/origin"
	"github.com/balsa-raft/balsa/raft"
)

// The peer port gets HTTP requests from etcd members, which dial it many times per second until they are replaced, and
// from scripts written for etcd's peer port. etcd exits on a 403 or 410, which it interprets as its own removal. So its
// requests get no response, and no other request gets one of these codes.
//
// One line and a few headers are parsed here, so that the library does not link net/http.

// httpHeadBytesMax bounds the request line and the headers. A longer request is rejected.
const httpHeadBytesMax = 16 << 10

var (
	errHTTP = errors.New("it sent an HTTP request to the peer port; clients must use a client URL")
	errGRPC = errors.New("it speaks gRPC or HTTP/2 at the peer port; clients must use a client URL")
	// errEtcd ends a connection from an etcd member, which serveHTTP has logged if the request named its sender.
	errEtcd = errors.New("it is an etcd member")
)

// HandleGet makes the peer port serve GET and HEAD requests. get returns the JSON document at a path, or nil.
func (l *Listener) HandleGet(get func(path string) []byte) { l.t.get.Store(&get) }

// isHTTP reports whether a connection that starts with head carries an HTTP request.
func isHTTP(head []byte) bool {
	method, _, _ := bytes.Cut(head, []byte(" "))
	return slices.Contains([]string{"GET", "HEAD", "POST", "PUT"}, string(method))
}

// isHTTP2 reports whether head is the start of HTTP/2's connection preface.
func isHTTP2(head []byte) bool { return bytes.HasPrefix(head, []byte("PRI ")) }

// httpRequest is the head of an HTTP/1 request.
type httpRequest struct {
	method, path string
	header       textproto.MIMEHeader
	etcdMember   raft.NodeID // zero unless the request names the etcd member that sent it
}

func readHTTPRequest(from io.Reader) (r httpRequest, err error) {
	text := textproto.NewReader(bufio.NewReader(io.LimitReader(from, httpHeadBytesMax)))
	line, err := text.ReadLine()
	if err != nil {
		return r, err
	}
	r.header, err = text.ReadMIMEHeader()
	if err != nil {
		return r, err
	}
	r.method, line, _ = strings.Cut(line, " ")
	line, _, _ = strings.Cut(line, " ")
	r.path, _, _ = strings.Cut(line, "?")
	if id, err := strconv.ParseUint(r.header.Get("X-Server-From"), 16, 64); err == nil {
		r.etcdMember = raft.NodeID(id)
	}
	return r, nil
}

// isEtcdProtocol reports whether only an etcd member requests the path.
func isEtcdProtocol(path string) bool {
	return slices.ContainsFunc([]string{"/raft", "/leases", "/members/", "/downgrade/"},
		func(prefix string) bool { return strings.HasPrefix(path, prefix) })
}

// serveHTTP handles the one request on conn, of which head was read already. It returns why the connection ends.
func (t *Transport) serveHTTP(conn net.Conn, head []byte) error {
	r, err := readHTTPRequest(io.MultiReader(bytes.NewReader(head), conn))
	get := t.get.Load()
	switch {
	case err != nil:
		return errHTTP
	case r.etcdMember != 0:
		t.rejectLog.Warn("an etcd member is still running, and cannot take part in this cluster: stop it, or start "+
			"Balsa in its place", "member-id", r.etcdMember.Hex(), "from", hostOf(conn))
		return errEtcd
	case isEtcdProtocol(r.path):
		return errEtcd
	case get == nil || r.method != "GET" && r.method != "HEAD":
		return errHTTP
	}
	browsers := origin.NewPolicy(nil, []string{t.config.Advertise})
	if browsers.Check(origin.Request{
		Method: r.method, Host: r.header.Get("Host"), Path: r.path, Header: r.header, TLS: isSecure(conn),
	}) != nil {
		r.respond(conn, "400 Bad Request", "text/plain", []byte("Web pages may not call a peer port: use curl\n"))
		return errHTTP
	}
	if body := (*get)(r.path); body != nil {
		r.respond(conn, "200 OK", "application/json", body)
		return errQueryServed
	}
	r.respond(conn, "404 Not Found", "text/plain", []byte("This is a peer port: use a client URL\n"))
	return errHTTP
}

func (r httpRequest) respond(conn net.Conn, status, contentType string, body []byte) {
	response := fmt.Appendf(nil, "HTTP/1.1 %s\r\nContent-Type: %s\r\nContent-Length: %d\r\nConnection: close\r\n\r\n",
		status, contentType, len(body))
	if r.method != "HEAD" {
		response = append(response, body...)
	}
	conn.Write(response) // a write error means that the client is gone
}
