package client

import (
	"crypto/tls"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/spf13/pflag"
)

const tlsHint = "for TLS, --cacert sets the servers' CA, --cert and --key set the client certificate"

// tlsFlags is the client's TLS configuration. Its flags are etcdctl's.
type tlsFlags struct {
	cacert, cert, key string
	plaintext         bool // endpoints without a scheme use plaintext
	skipVerify        bool

	Config func(host string) *tls.Config // made by load
}

func (s *tlsFlags) addFlags(fs *pflag.FlagSet) {
	fs.StringVar(&s.cacert, "cacert", "", "CA bundle to verify servers with (default: the system's roots)")
	fs.StringVar(&s.cert, "cert", "", "client certificate for mutual TLS")
	fs.StringVar(&s.key, "key", "", "private key of that certificate")
	fs.BoolVar(&s.skipVerify, "insecure-skip-tls-verify", false, "use TLS without verifying the server's certificate")
	fs.BoolVar(&s.plaintext, "insecure-transport", true, "as in etcdctl")
	fs.Lookup("insecure-transport").Hidden = true
}

// enabled reports whether endpoints without a scheme use TLS.
func (s *tlsFlags) enabled() bool {
	return s.cacert != "" || s.cert != "" || s.key != "" || s.skipVerify || !s.plaintext
}

// HasCertificate reports whether the client presents a certificate.
func (s *tlsFlags) HasCertificate() bool { return s.cert != "" }

// load reads the files.
func (s *tlsFlags) load() error {
	if (s.cert == "") != (s.key == "") {
		return cli.InputError("--cert and --key must be set together")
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
