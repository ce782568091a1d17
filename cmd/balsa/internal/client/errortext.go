package client

import (
	"bytes"
	"net/http"
	"strconv"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/lazyregexp"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/status"
)

// tooLargeForGRPC matches gRPC's error, which has the message's size and the limit.
var tooLargeForGRPC = lazyregexp.New(`message larger than max \((\d+) vs\. (\d+)\)`)

// exceededGRPCLimit returns the size of a message that gRPC has rejected, and gRPC's limit.
func exceededGRPCLimit(err error) (size, limit int, ok bool) {
	found := tooLargeForGRPC().FindStringSubmatch(status.Convert(err).Message())
	if found == nil {
		return 0, 0, false
	}
	size, _ = strconv.Atoi(found[1]) // the expression matches only digits
	limit, _ = strconv.Atoi(found[2])
	return size, limit, true
}

// leavesNoVoter relies on a text that is part of the protocol.
func (e *ChangeError) leavesNoVoter() bool { return e.Reason == "there would be no voter" }

// probeCondition returns the condition in a response of /readyz, or nil.
func probeCondition(header http.Header, text []byte) error {
	kind := condition.Kind(header.Get(condition.Header))
	if _, reason, _ := bytes.Cut(bytes.TrimSpace(text), []byte(": ")); kind != "" {
		return condition.FromProbe(kind, header.Get(condition.DetailHeader), string(reason))
	}
	return nil
}

// isFromServer reports whether a server has worded the error, and not gRPC.
func isFromServer(err error) bool {
	return etcdapi.IsBalsaOnly(err) || strings.HasPrefix(status.Convert(err).Message(), "etcdserver: ")
}

// isFromWebServer matches gRPC's error for a response of an HTTP/2 server that does not have the method's path.
func isFromWebServer(err error) bool {
	return strings.HasPrefix(status.Convert(err).Message(), "unexpected HTTP status code received from server: 404")
}

// isAuthenticationFailure also matches the error for a user without a password, which package rpctypes lacks.
func isAuthenticationFailure(err error) bool {
	return etcdapi.IsError(err, rpctypes.ErrGRPCAuthFailed) ||
		strings.HasPrefix(status.Convert(err).Message(), "auth: authentication failed")
}
