package client

import (
	"crypto/tls"
	"strings"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/spf13/pflag"
)

const tlsHint = `for TLS, --cacert names the CA of the servers, --cert and --key a certificate for this client`

// tlsFlags is how commands speak TLS to servers. Its flags are etcdctl's.
type tlsFlags struct {
	cacert, cert, key string
	plaintext         bool // endpoints that say neither http:// nor https:// are spoken to without TLS
	skipVerify        bool

	Config func(host string) *tls.Config // made by load
}

func (s *tlsFlags) addFlags(fs *pflag.FlagSet) {
	fs.StringVar(&s.cacert, "cacert", "", "the CA of the servers, for TLS (default: as the system trusts)")
	fs.StringVar(&s.cert, "cert", "", "this client's certificate, for servers that want one")
	fs.StringVar(&s.key, "key", "", "its key")
	fs.BoolVar(&s.skipVerify, "insecure-skip-tls-verify", false, "speak TLS to servers with any certificate")
	fs.BoolVar(&s.plaintext, "insecure-transport", true, "as in etcdctl")
	fs.Lookup("insecure-transport").Hidden = true
}

// enabled reports whether servers are spoken to with TLS if their endpoint does not say it.
func (s *tlsFlags) enabled() bool {
	return s.cacert != "" || s.cert != "" || s.key != "" || s.skipVerify || !s.plaintext
}

// load reads the files.
func (s *tlsFlags) load() error {
	if (s.cert == "") != (s.key == "") {
		return cli.InputError("--cert and --key belong together: the certificate of this client, and its key")
	}
	files, err := certs.Load(certs.Config{
		CA: s.cacert, DialCert: s.cert, DialKey: s.key, TrustAnybody: s.skipVerify,
	})
	if err != nil {
		return cli.InputError("%w", err)
	}
	s.Config = files.Dial
	return nil
}

// IsSecure reports whether a URL is for TLS.
func IsSecure(u string) bool { return strings.HasPrefix(u, "https:") || strings.HasPrefix(u, "unixs:") }
