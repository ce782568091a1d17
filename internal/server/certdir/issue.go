// Package certdir issues, renews and verifies the TLS certificates in a directory, for "balsa certs" and "balsa dev".
// Each is a pair of files, NAME.crt and NAME.key, and the CA is ca.crt and ca.key.
package certdir

import (
	"crypto/x509"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/internal/base/badinput"
	"github.com/balsa-raft/balsa/internal/base/manual"
)

// Day is the unit of Generator.Days.
const Day = 24 * time.Hour

var rotationPage = manual.URL("docs/operate/tls.md#rotate-the-ca")

// Generator holds the options of "balsa certs init".
type Generator struct {
	Dir       string
	Clients   []string
	Days      int
	Overwrite bool

	// Init needs these. Program is the program's name, for errors that advise a command.
	Program string
	Warnf   func(format string, args ...any)
}

// Path returns the path of a file in the directory.
func (c *Generator) Path(name string) string { return filepath.Join(c.Dir, name) }

func (c *Generator) validity() time.Duration { return time.Duration(c.Days) * Day }

// Order is a certificate to issue, as the files NAME.crt and NAME.key.
type Order struct {
	Name    string
	Request certs.Request
	Renews  *x509.Certificate // if set, it replaces the request
}

// Init creates or renews certificates, after checking that none would be overwritten by accident. Each member is NAME
// or NAME=HOST,HOST. It returns what it has issued.
func (c *Generator) Init(members []string) ([]Order, error) {
	if c.Days < 1 || c.Days > 3650 {
		return nil, badinput.Errorf("--days %d: choose 1 to 3650", c.Days)
	}
	orders, err := c.orders(members)
	if err != nil {
		return nil, err
	}
	for _, o := range orders {
		for _, ending := range []string{".crt", ".key"} {
			if path := c.Path(o.Name + ending); !c.Overwrite && Exists(path) {
				return nil, badinput.Errorf("%s already exists: replace it with --overwrite, or choose another "+
					"directory with --dir", path)
			}
		}
	}
	if err := c.checkCALifetime(orders); err != nil {
		return nil, err
	}
	return orders, c.generate(orders)
}

// orders returns the certificates that the command line asks for.
func (c *Generator) orders(members []string) (all []Order, _ error) {
	leaves, unreadable := c.leaves()
	clients, namesNone := c.Clients, len(members)+len(c.Clients) == 0
	isNew, hasKey := len(leaves) == 0 && unreadable == nil, Exists(c.Path("ca.key"))
	switch isRenewal := c.Overwrite && !isNew; {
	case !isNew && !hasKey: // the holders of these certificates would not trust a new CA
		return nil, c.caError(errors.New("ca.key is missing"))
	case c.Overwrite && isNew && (!hasKey || namesNone):
		return nil, badinput.Errorf("nothing to renew in %s: pass --dir with the directory that has ca.key and the "+
			"certificates. To create new ones, omit --overwrite", c.Dir)
	case isRenewal && namesNone && unreadable != nil:
		return nil, badinput.Errorf("%w: remove that file, or replace it with --overwrite NAME=HOST,HOST", unreadable)
	case isRenewal && namesNone:
		names, err := c.ownLeaves(leaves)
		for _, name := range names {
			all = append(all, Order{Name: name, Renews: leaves[name]})
		}
		return all, err
	case !isRenewal:
		if len(members) == 0 && (namesNone || isNew) {
			members = []string{localHost()}
		}
		if len(clients) == 0 && isNew {
			clients = []string{"client"}
		}
	}
	requests, err := c.requests(members, clients)
	for i, r := range requests {
		o, old := Order{Name: r.CommonName, Request: r}, leaves[r.CommonName]
		switch isClient := i >= len(members); {
		case old == nil:
		case isClient && len(Hosts(old)) == 0, !isClient && !strings.Contains(members[i], "="):
			o.Renews = old
		}
		all = append(all, o)
	}
	return all, err
}

// Generate issues the certificates, and creates the CA if there is none.
func (c *Generator) Generate(requests []certs.Request) error {
	var orders []Order
	for _, r := range requests {
		orders = append(orders, Order{Name: r.CommonName, Request: r})
	}
	return c.generate(orders)
}

func (c *Generator) generate(orders []Order) error {
	if err := os.MkdirAll(c.Dir, 0o755); err != nil {
		return err
	}
	ca, err := c.ca()
	if err != nil {
		return err
	}
	var files []file
	for _, o := range orders {
		var pair certs.PEM
		if o.Renews != nil {
			pair, err = ca.Renew(o.Renews, c.validity())
		} else {
			pair, err = ca.Issue(o.Request)
		}
		if err != nil {
			return err
		}
		files = append(files, c.filesOf(o.Name, pair)...)
	}
	return replace(files)
}

// requests returns the certificate requests: first for the members, and then for the clients.
func (c *Generator) requests(members, clients []string) (all []certs.Request, err error) {
	valid := c.validity()
	for _, m := range members {
		name, list, _ := strings.Cut(m, "=")
		r := certs.Request{CommonName: name, Valid: valid}
		for _, host := range append(strings.Split(list, ","), name, "localhost", "127.0.0.1", "::1") {
			if host = strings.Trim(strings.TrimSpace(host), "[]"); host != "" && !slices.Contains(r.Hosts, host) {
				r.Hosts = append(r.Hosts, host)
			}
		}
		all = append(all, r)
	}
	for _, name := range clients {
		all = append(all, certs.Request{CommonName: name, Valid: valid})
	}
	seen := map[string]bool{"ca": true}
	for _, r := range all {
		if !isFileName(r.CommonName) {
			return nil, badinput.Errorf("%q is not a valid file name: use NAME or NAME=HOST,HOST", r.CommonName)
		}
		if seen[fileKey(r.CommonName)] {
			return nil, badinput.Errorf("duplicate certificate name %s: each member and client needs a unique name",
				r.CommonName)
		}
		seen[fileKey(r.CommonName)] = true
		for _, host := range r.Hosts {
			if strings.ContainsAny(host, "/ ") || strings.Contains(host, ":") && net.ParseIP(host) == nil {
				return nil, badinput.Errorf("%q: use a host name or an IP address, without scheme and port",
					host)
			}
		}
	}
	return all, nil
}

// localHost returns NAME=HOST,HOST for this host, with all its routable addresses.
func localHost() string {
	name, err := os.Hostname()
	if err != nil || name == "" {
		name = "server"
	}
	hosts := []string{name}
	addresses, _ := net.InterfaceAddrs()
	for _, a := range addresses {
		if ip, ok := a.(*net.IPNet); ok && ip.IP.IsGlobalUnicast() {
			hosts = append(hosts, ip.IP.String())
		}
	}
	short, _, _ := strings.Cut(name, ".")
	return short + "=" + strings.Join(hosts, ",")
}

// ca loads the CA in the directory, or creates one.
func (c *Generator) ca() (*certs.CA, error) {
	cert, key := c.Path("ca.crt"), c.Path("ca.key")
	if Exists(cert) || Exists(key) {
		ca, err := certs.LoadCA(cert, key)
		if err != nil {
			return nil, c.caError(err)
		}
		return ca, nil
	}
	ca, err := certs.NewCA("Balsa CA", 3650*Day)
	if err != nil {
		return nil, err
	}
	return ca, replace(c.filesOf("ca", ca.PEM))
}

func (c *Generator) caError(cause error) error {
	return badinput.Errorf("cannot load the CA in %s: %w. Copy ca.crt and ca.key there. If the key is lost, rotate "+
		"the CA: see %s", c.Dir, cause, rotationPage)
}
