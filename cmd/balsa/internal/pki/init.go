package pki

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/base/manual"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/base/shell"
	"github.com/spf13/cobra"
)

const Day = 24 * time.Hour

var rotationPage = manual.URL("docs/operate/tls.md#rotate-the-ca")

// Generator holds the options of "balsa certs init".
type Generator struct {
	Dir       string
	clients   []string
	Days      int
	Overwrite bool
}

func certsInitCommand(a *cli.App) *cobra.Command {
	c := &Generator{}
	cmd := &cobra.Command{
		Use:   "init [MEMBER=HOST,HOST...]...",
		Short: "Create a CA, and certificates for members and clients",
		Long: `Create a CA, and a certificate and key for each member and client. A member's
certificate is valid for its name, the hosts listed after it (DNS names and IP
addresses) and localhost. Without arguments, one is created for this host and
its addresses.

  balsa certs init n1=10.0.0.1 n2=10.0.0.2,n2.example n3=10.0.0.3
  balsa certs init n4=10.0.0.4 --clients alice     later, with the same CA
  balsa certs init --overwrite                     renew all certificates
  balsa certs init --overwrite n1                  renew one

An existing CA in the directory is reused. Existing certificates are replaced
only with --overwrite. A renewed certificate has a new key, and keeps its name,
hosts and usages unless you list other hosts. Anyone who has ca.key can issue
certificates: keep it off the servers.`,
		RunE: func(_ *cobra.Command, args []string) error { return initCerts(a, c, args) },
	}
	cmd.Flags().StringVar(&c.Dir, "dir", "certs", "output directory")
	cmd.Flags().StringSliceVar(&c.clients, "clients", nil,
		"names of client certificates, which are also user names for certificate authentication "+
			"(default in a new directory: client)")
	cmd.Flags().IntVar(&c.Days, "days", 365, "validity of the certificates in days; the CA is valid for ten years")
	cmd.Flags().BoolVar(&c.Overwrite, "overwrite", false,
		"replace the named certificates, or without names renew all; the CA is never replaced or created")
	return cmd
}

func (c *Generator) path(name string) string { return filepath.Join(c.Dir, name) }
func (c *Generator) validity() time.Duration { return time.Duration(c.Days) * Day }

// order is a certificate to issue, as the files NAME.crt and NAME.key.
type order struct {
	name    string
	request certs.Request
	renews  *x509.Certificate // if set, it replaces the request
}

// initCerts creates the files, after checking that none of them would be overwritten by accident.
func initCerts(a *cli.App, c *Generator, members []string) error {
	if c.Days < 1 || c.Days > 3650 {
		return cli.InputError("--days %d: choose 1 to 3650", c.Days)
	}
	orders, err := c.orders(a, members)
	if err != nil {
		return err
	}
	for _, o := range orders {
		for _, ending := range []string{".crt", ".key"} {
			if path := c.path(o.name + ending); !c.Overwrite && Exists(path) {
				return cli.InputError("%s already exists: replace it with --overwrite, or choose another directory "+
					"with --dir", path)
			}
		}
	}
	if err := c.checkCALifetime(a, orders); err != nil {
		return err
	}
	if err := c.generate(orders); err != nil {
		return err
	}
	return printUsage(a, c, orders)
}

// orders returns the certificates that the command line asks for.
func (c *Generator) orders(a *cli.App, members []string) (all []order, _ error) {
	leaves, unreadable := c.leaves()
	clients, namesNone := c.clients, len(members)+len(c.clients) == 0
	isNew, hasKey := len(leaves) == 0 && unreadable == nil, Exists(c.path("ca.key"))
	switch isRenewal := c.Overwrite && !isNew; {
	case !isNew && !hasKey: // the holders of these certificates would not trust a new CA
		return nil, c.caError(errors.New("ca.key is missing"))
	case c.Overwrite && isNew && (!hasKey || namesNone):
		return nil, cli.InputError("nothing to renew in %s: pass --dir with the directory that has ca.key and the "+
			"certificates. To create new ones, omit --overwrite", c.Dir)
	case isRenewal && namesNone && unreadable != nil:
		return nil, cli.InputError("%w: remove that file, or replace it with --overwrite NAME=HOST,HOST", unreadable)
	case isRenewal && namesNone:
		names, err := c.ownLeaves(a, leaves)
		for _, name := range names {
			all = append(all, order{name: name, renews: leaves[name]})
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
		o, old := order{name: r.CommonName, request: r}, leaves[r.CommonName]
		switch isClient := i >= len(members); {
		case old == nil:
		case isClient && len(hostsIn(old)) == 0, !isClient && !strings.Contains(members[i], "="):
			o.renews = old
		}
		all = append(all, o)
	}
	return all, err
}

// Generate issues the certificates, and creates the CA if there is none.
func (c *Generator) Generate(requests []certs.Request) error {
	var orders []order
	for _, r := range requests {
		orders = append(orders, order{name: r.CommonName, request: r})
	}
	return c.generate(orders)
}

func (c *Generator) generate(orders []order) error {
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
		if o.renews != nil {
			pair, err = ca.Renew(o.renews, c.validity())
		} else {
			pair, err = ca.Issue(o.request)
		}
		if err != nil {
			return err
		}
		files = append(files, c.filesOf(o.name, pair)...)
	}
	return replace(files)
}

func Exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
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
			return nil, cli.InputError("%q is not a valid file name: use NAME or NAME=HOST,HOST", r.CommonName)
		}
		if seen[fileKey(r.CommonName)] {
			return nil, cli.InputError("duplicate certificate name %s: each member and client needs a unique name",
				r.CommonName)
		}
		seen[fileKey(r.CommonName)] = true
		for _, host := range r.Hosts {
			if strings.ContainsAny(host, "/ ") || strings.Contains(host, ":") && net.ParseIP(host) == nil {
				return nil, cli.InputError("%q: use a host name or an IP address, without scheme and port",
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
	cert, key := c.path("ca.crt"), c.path("ca.key")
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
	return cli.InputError("cannot load the CA in %s: %w. Copy ca.crt and ca.key there. If the key is lost, rotate "+
		"the CA: see %s", c.Dir, cause, rotationPage)
}

type file struct {
	path    string
	content []byte
	mode    os.FileMode
}

func (c *Generator) filesOf(name string, pair certs.PEM) []file {
	return []file{{c.path(name + ".key"), pair.Key, 0o600}, {c.path(name + ".crt"), pair.Cert, 0o644}}
}

// replace writes all files under temporary names, and only then renames them. So a full disk changes nothing. Running
// servers keep their old pair until both of its files are in place.
func replace(files []file) error {
	const suffix = ".new"
	defer func() {
		for _, f := range files {
			osfile.Remove(f.path + suffix)
		}
	}()
	for _, f := range files {
		if err := osfile.CheckReplaceable(f.path); err != nil {
			return fmt.Errorf("%w; no certificate was changed", err)
		}
		if err := writeDurably(f.path+suffix, f.content, f.mode); err != nil {
			return fmt.Errorf("%w; no certificate was changed", err)
		}
	}
	for _, f := range files {
		if err := osfile.Rename(f.path+suffix, f.path); err != nil {
			return fmt.Errorf("%w; some files may be new: fix the cause, and repeat the command with --overwrite", err)
		}
	}
	return nil
}

func writeDurably(path string, content []byte, mode os.FileMode) error {
	osfile.Remove(path) // left by an interrupted run; it would keep its mode
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	return errors.Join(err, f.Sync(), f.Close())
}

// printUsage lists the new files and shows how to use them.
func printUsage(a *cli.App, c *Generator, orders []order) error {
	w, verb := a.Stdout, "Renewed"
	if slices.ContainsFunc(orders, func(o order) bool { return o.renews == nil }) {
		verb = "Created"
	}
	fmt.Fprintf(w, "%s in %s, each with a .key file and signed by ca.crt:\n\n", verb, c.Dir)
	var expires time.Time
	for _, o := range orders {
		chain, err := certs.Read(c.path(o.name + ".crt"))
		if err != nil {
			return err
		}
		expires = chain[0].NotAfter
		what := "client"
		if hosts := hostsIn(chain[0]); len(hosts) > 0 {
			what = "member at " + strings.Join(hosts, ", ")
		}
		cli.Linef(w, "  %-12s  %s", o.name+".crt", what)
	}
	path := func(name string) string { return cli.Quote(c.path(name)) }
	if first := orders[0]; first.renews == nil && len(first.request.Hosts) > 0 {
		fmt.Fprintf(w, "\nServe clients with mutual TLS:\n\n"+
			"  %s server --listen-client-urls %s"+shell.Continuation+
			"--cert-file %s --key-file %s --trusted-ca-file %s\n",
			a.Program, cli.Quote("https://"+net.JoinHostPort(first.request.Hosts[0], "2379")),
			path(first.name+".crt"), path(first.name+".key"), path("ca.crt"))
	}
	if last := orders[len(orders)-1]; last.renews == nil && len(last.request.Hosts) == 0 {
		fmt.Fprintf(w, "\nConnect as a client (etcdctl takes the same TLS flags):\n\n"+
			"  %s status --endpoints https://HOST:2379"+shell.Continuation+
			"--cacert %s --cert %s --key %s\n",
			a.Program, path("ca.crt"), path(last.name+".crt"), path(last.name+".key"))
	}
	if c.Overwrite {
		fmt.Fprint(w, "\nCopy each .crt file with its .key file over the old pair on its host.\n")
	}
	fmt.Fprintf(w, "\nThe certificates expire in %d days. Servers reload renewed ones without a restart.\n",
		time.Until(expires).Round(Day)/Day)
	return nil
}

// isFileName reports whether this system can store a file with the name. Windows has no colons, and reserves "con".
func isFileName(name string) bool {
	return filepath.IsLocal(name) && !strings.ContainsAny(name, `/\ `) && !strings.HasPrefix(name, ".")
}

// fileKey is equal for names that may be the same file. Otherwise one key would overwrite another.
func fileKey(name string) string {
	if runtime.GOOS == "windows" || runtime.GOOS == "darwin" {
		return strings.ToLower(name)
	}
	return name
}
