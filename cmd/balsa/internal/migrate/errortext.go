package migrate

import (
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// demandsLogin reports whether an error of etcd's JSON API rejects a request for its user. The code and the shape of
// that error differ between calls and releases, and so does the prefix of its text.
func demandsLogin(body string) bool {
	for _, err := range []error{rpctypes.ErrUserEmpty, rpctypes.ErrPermissionDenied} {
		if strings.Contains(body, strings.TrimPrefix(err.Error(), "etcdserver: ")) {
			return true
		}
	}
	return false
}
