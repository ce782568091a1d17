package rehearsal

import (
	"crypto/x509"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/internal/diagnosis"
)

// Side has the certificates in the files for clients, or for peers.
type Side struct {
	name  string // client or peer
	files certs.Config
	hosts []string // that the member advertises

	chain, cas []*x509.Certificate
}

// ReadSide reads the files. It ignores invalid ones, which certs.Load reports.
func ReadSide(name string, files certs.Config, hosts []string) Side {
	s := Side{name: name, files: files, hosts: hosts}
	s.chain, _ = certs.Read(files.Cert)
	s.cas, _ = certs.Read(files.CA)
	return s
}

// Check adds the problems that show without a connection to r. A member cannot know which CAs its clients trust, or
// which names they dial. So trust and names must hold only as far as they did for the certificate it started with.
func (s Side) Check(r *diagnosis.Restart, started Side, now time.Time) {
	fail := func(file, text string) { r.TLS = append(r.TLS, file+": "+text) }
	isValid := func(c *x509.Certificate) bool { return !now.Before(c.NotBefore) && !now.After(c.NotAfter) }
	if len(s.cas) > 0 && !slices.ContainsFunc(s.cas, isValid) {
		fail(s.files.CA, validity(s.cas[0]))
		return
	}
	if len(s.chain) == 0 {
		return
	}
	// Clients keep trusting the CA of the server's certificate when the one for their own is replaced.
	chains, err := verify(s.chain, slices.Concat(s.cas, started.cas), now)
	invalid := slices.IndexFunc(s.chain, func(c *x509.Certificate) bool { return !isValid(c) })
	switch {
	case err == nil:
		s.addIssuer(r, chains)
	case invalid >= 0:
		fail(s.files.Cert, validity(s.chain[invalid]))
	case s.name == "client" && errors.As(err, new(x509.UnknownAuthorityError)):
		// This CA file authenticates clients. Adding the server's CA would admit everyone with a certificate from it.
	case started.isIssuedByItsCAs():
		fail(s.files.Cert, describe(err))
	}
	for _, host := range s.hosts {
		if started.covers(host) && !s.covers(host) {
			fail(s.files.Cert, "the certificate is no longer valid for "+host+", which this member advertises")
		}
	}
}

func (s Side) covers(host string) bool {
	return len(s.chain) > 0 && s.chain[0].VerifyHostname(host) == nil
}

// isIssuedByItsCAs reports whether the certificate has ever been trusted by the CA file.
func (s Side) isIssuedByItsCAs() bool {
	return len(s.chain) > 0 && slices.ContainsFunc(slices.Concat(s.chain, s.cas), func(c *x509.Certificate) bool {
		_, err := verify(s.chain, s.cas, c.NotBefore)
		return err == nil
	})
}

// addIssuer adds the CA or intermediate that ends the longest-lived chain, if it expires before the leaf.
func (s Side) addIssuer(r *diagnosis.Restart, chains [][]*x509.Certificate) {
	byExpiry := func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }
	var ends []*x509.Certificate
	for _, chain := range chains {
		ends = append(ends, slices.MinFunc(chain, byExpiry))
	}
	if end := slices.MaxFunc(ends, byExpiry); !end.Equal(s.chain[0]) {
		r.Issuers[s.name+" CA"] = end
	}
}

func verify(chain, cas []*x509.Certificate, at time.Time) ([][]*x509.Certificate, error) {
	return chain[0].Verify(x509.VerifyOptions{Roots: Pool(cas), Intermediates: Pool(chain[1:]), CurrentTime: at})
}

// Pool is never nil, which would select the system's roots.
func Pool(all []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range all {
		pool.AddCert(c)
	}
	return pool
}

// describe omits the current time from an error. With it, each rehearsal would log a new problem.
func describe(err error) string {
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		return validity(invalid.Cert)
	}
	return currentTime.ReplaceAllString(err.Error(), "the current time")
}

var currentTime = regexp.MustCompile(`current time \S+`)

func validity(c *x509.Certificate) string {
	return fmt.Sprintf("the certificate %s has expired or is not yet valid: it is valid from %s to %s", c.Subject,
		c.NotBefore.Format(time.RFC3339), c.NotAfter.Format(time.RFC3339))
}
