package loader

import (
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/archive/archiveurl"
	"github.com/balsa-raft/balsa/internal/base/lazyregexp"
)

// Errors, warnings and "balsa config check" end up in logs, so none of them may show a secret.

// IsSecret reports whether the value of a flag must not be printed.
func IsSecret(name string) bool {
	return slices.Contains([]string{"initial-cluster-token", "discovery-token", "discovery-user", "discovery-password"},
		name)
}

// userAndPassword matches KEY:SECRET@bucket, which would be a relative path.
var userAndPassword = lazyregexp.New(`^[^/]*:[^/\\].*@`)

// misplacedSecret returns the end of an error for a value that has a secret where none belongs, or "". It must be asked
// before the value is parsed, because the errors of parsers and of the file system quote their input.
func misplacedSecret(s Setting, value string) string {
	isURLs := s.kind.name == kindURLs.name || s.Name == "initial-cluster" || s.Name == "cors"
	switch {
	case archiveurl.HasPrivateKey(value), strings.Contains(value, "PRIVATE KEY-----"):
		return "contains a private key: put the key in a file, and pass the file's name or the public key"
	case s.Name == "backup-url" && userAndPassword().MatchString(unquoted(value)):
		return "contains credentials: use s3://bucket/prefix, and set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
	case !isURLs || !slices.ContainsFunc(strings.Split(value, ","), hasCredentials):
		return ""
	case s.Name == "join":
		return "has a URL with more than a host and a port: use http://HOST:PORT, and log in with BALSA_USER and " +
			"BALSA_PASSWORD"
	}
	return "has a URL with more than a host and a port: use http://HOST:PORT, without a user, a password or a query"
}

var socketURL = lazyregexp.New(`(?i)^[\s"']*([^=:]*=)?unixs?:`)

func hasCredentials(url string) bool {
	return strings.ContainsAny(url, "@?") && !socketURL().MatchString(url)
}

// mayQuote reports whether an error about a setting may show its value. An invalid auth-token may be the token or the
// key itself.
func mayQuote(name string) bool { return name != "auth-token" && !IsSecret(name) }
