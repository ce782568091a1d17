package certdir

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/internal/base/badinput"
	"github.com/balsa-raft/balsa/internal/base/shell"
)

// leaves returns the certificates in the directory that are not CAs, by the name of their file without ".crt".
func (c *Generator) leaves() (map[string]*x509.Certificate, error) {
	entries, err := os.ReadDir(c.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	all := map[string]*x509.Certificate{}
	var errs []error
	for _, entry := range entries {
		name, isCertificate := strings.CutSuffix(entry.Name(), ".crt")
		if !isCertificate || name == "ca" {
			continue
		}
		chain, err := certs.Read(c.Path(entry.Name()))
		errs = append(errs, err)
		if err == nil && !chain[0].IsCA {
			all[name] = chain[0]
		}
	}
	return all, errors.Join(errs...)
}

// ownLeaves returns the names of the certificates that a CA in ca.crt has signed. Any other may be a third party's, who
// must not get a certificate from this CA by accident.
func (c *Generator) ownLeaves(leaves map[string]*x509.Certificate) (names []string, _ error) {
	cas, err := certs.Read(c.Path("ca.crt"))
	if err != nil {
		return nil, c.caError(err)
	}
	var others []string
	for name, leaf := range leaves {
		if slices.ContainsFunc(cas, func(ca *x509.Certificate) bool { return leaf.CheckSignatureFrom(ca) == nil }) {
			names = append(names, name)
		} else {
			others = append(others, name)
		}
	}
	slices.Sort(names)
	slices.Sort(others)
	advice := fmt.Sprintf(`another CA than %s has signed %s. To move them to this CA, run "%s certs init --dir %s `+
		`--overwrite %s"`, c.Path("ca.crt"), strings.Join(others, ", "), c.Program, shell.Quote(c.Dir),
		shell.Join(others))
	if len(names) == 0 {
		return nil, badinput.Errorf("nothing to renew: %s", advice)
	}
	if len(others) > 0 {
		c.Warnf("not all certificates are renewed: %s", advice)
	}
	return names, nil
}

// checkCALifetime rejects a CA that has expired, or that leaves no time to gain for a renewal. A certificate expires no
// later than its CA.
func (c *Generator) checkCALifetime(orders []Order) error {
	cas, err := certs.Read(c.Path("ca.crt"))
	if err != nil {
		return nil // there is none yet, or Generator.ca reports it
	}
	end := cas[0].NotAfter
	if time.Until(end) > c.validity()-Day {
		return nil
	}
	gainsNothing := func(o Order) bool { return o.Renews != nil && !o.Renews.NotAfter.Before(end) }
	date, rotate := end.Format(time.DateOnly), "rotate the CA: see "+rotationPage
	switch {
	case time.Now().After(end):
		return badinput.Errorf("the CA in %s expired on %s: %s", c.Dir, date, rotate)
	case slices.ContainsFunc(orders, gainsNothing):
		return badinput.Errorf("the CA in %s expires on %s, and no certificate can outlast it: %s", c.Dir, date, rotate)
	}
	c.Warnf("the CA expires on %s, and the certificates with it. Before then, %s", date,
		rotate)
	return nil
}
