package starter

import (
	"errors"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/server/etcdapi/dial"
)

// isAboutCertificate reports whether a server has rejected this one's certificate, or the reverse. The errors of
// crypto/tls and crypto/x509 for that have no common type.
func (e *unreachableError) isAboutCertificate() bool {
	return slices.ContainsFunc(e.failures, func(err error) bool {
		failed, isTLS := errors.AsType[*dial.TLSError](err)
		return isTLS && strings.Contains(failed.Error(), "certificate") // a handshake may also time out
	})
}
