package pki

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/spf13/cobra"
)

const Day = 24 * time.Hour

// Generator is what "balsa certs init" is to make.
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
		Short: "Make a CA, and certificates for members and clients",
		Long: `Make a CA, and a certificate with its key for each member and client. A member's
is good for its name, the hosts after it (names and IP addresses) and localhost.
Without members there is one for this machine, with the addresses that it has.

  balsa certs init n1=10.0.0.1 n2=10.0.0.2,n2.example n3=10.0.0.3
  balsa certs init n4=10.0.0.4 --clients alice     later, with the same CA

If the folder has a CA already, that one signs. What is there is not overwritten
unless you say so. Only the CA can make certificates: keep ca.key off the servers.`,
		RunE: func(_ *cobra.Command, args []string) error { return initCerts(a, c, args) },
	}
	cmd.Flags().StringVar(&c.Dir, "dir", "certs", "the folder of the files")
	cmd.Flags().StringSliceVar(&c.clients, "clients", nil,
		"clients, or users where those log in with certificates (default: one, called client)")
	cmd.Flags().IntVar(&c.Days, "days", 365, "for how many days the certificates are good; the CA is for ten years")
	cmd.Flags().BoolVar(&c.Overwrite, "overwrite", false, "replace certificates that are there; never the CA")
	return cmd
}

// initCerts makes the files. It looks first whether it can make all of them.
func initCerts(a *cli.App, c *Generator, members []string) error {
	if c.Days < 1 || c.Days > 3650 {
		return cli.InputError("--days %d: choose 1 to 3650", c.Days)
	}
	requests, err := c.requests(members)
	if err != nil {
		return err
	}
	for _, r := range requests {
		for _, ending := range []string{".crt", ".key"} {
			if path := filepath.Join(c.Dir, r.CommonName+ending); !c.Overwrite && Exists(path) {
				return cli.InputError("%s is there already: --overwrite replaces it, --dir names another folder", path)
			}
		}
	}
	if err := c.Generate(requests); err != nil {
		return err
	}
	return printUsage(a, c, requests)
}

// Generate makes the certificates, and the CA if there is none.
func (c *Generator) Generate(requests []certs.Request) error {
	if err := os.MkdirAll(c.Dir, 0o755); err != nil {
		return err
	}
	ca, err := c.ca()
	if err != nil {
		return err
	}
	for _, r := range requests {
		pair, err := ca.Issue(r)
		if err != nil {
			return err
		}
		if err := c.write(r.CommonName, pair); err != nil {
			return err
		}
	}
	return nil
}

func Exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// requests returns what the certificates are for: first the members, and then the clients.
func (c *Generator) requests(members []string) (all []certs.Request, err error) {
	valid := time.Duration(c.Days) * Day
	if len(members) == 0 {
		members = []string{localHost()}
	}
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
	clients := c.clients
	if len(clients) == 0 && !Exists(filepath.Join(c.Dir, "client.crt")) {
		clients = []string{"client"}
	}
	for _, name := range clients {
		all = append(all, certs.Request{CommonName: name, Valid: valid})
	}
	seen := map[string]bool{"ca": true}
	for _, r := range all {
		if r.CommonName == "" || strings.ContainsAny(r.CommonName, `/\ `) || strings.HasPrefix(r.CommonName, ".") {
			return nil, cli.InputError("%q cannot be the name of a file: write NAME or NAME=HOST,HOST", r.CommonName)
		}
		if seen[r.CommonName] {
			return nil, cli.InputError("two certificates would be called %s: give each member and client its own name",
				r.CommonName)
		}
		seen[r.CommonName] = true
		for _, host := range r.Hosts {
			if strings.ContainsAny(host, "/ ") || strings.Contains(host, ":") && net.ParseIP(host) == nil {
				return nil, cli.InputError("%q: write the name or the IP address of a host, without http:// and port",
					host)
			}
		}
	}
	return all, nil
}

// localHost returns NAME=HOST,HOST for the machine, with all addresses at which others may reach it.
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

// ca returns the CA of the folder, or makes one.
func (c *Generator) ca() (*certs.CA, error) {
	cert, key := filepath.Join(c.Dir, "ca.crt"), filepath.Join(c.Dir, "ca.key")
	if Exists(cert) || Exists(key) {
		ca, err := certs.LoadCA(cert, key)
		if err != nil {
			return nil, cli.InputError("the CA that is in %s cannot sign: %w", c.Dir, err)
		}
		return ca, nil
	}
	ca, err := certs.NewCA("Balsa CA", 3650*Day)
	if err != nil {
		return nil, err
	}
	return ca, c.write("ca", ca.PEM)
}

// write writes a certificate and its key. Servers that use them go on with the old pair until both are there.
func (c *Generator) write(name string, pair certs.PEM) error {
	for _, f := range []struct {
		name    string
		content []byte
		mode    os.FileMode
	}{{name + ".key", pair.Key, 0o600}, {name + ".crt", pair.Cert, 0o644}} {
		path := filepath.Join(c.Dir, f.name)
		next := path + ".new"
		os.Remove(next) // of a run that was interrupted; its mode would stay
		if err := os.WriteFile(next, f.content, f.mode); err != nil {
			return err
		}
		if err := os.Rename(next, path); err != nil {
			return err
		}
	}
	return nil
}

// printUsage says what was made, and how to use it.
func printUsage(a *cli.App, c *Generator, requests []certs.Request) error {
	w := a.Stdout
	fmt.Fprintf(w, "In %s, each with its .key, and signed by ca.crt:\n\n", c.Dir)
	for _, r := range requests {
		what := "a client"
		if len(r.Hosts) > 0 {
			what = "a member at " + strings.Join(r.Hosts, ", ")
		}
		fmt.Fprintf(w, "  %-12s  %s\n", r.CommonName+".crt", what)
	}
	path := func(name string) string { return filepath.Join(c.Dir, name) }
	if first := requests[0]; len(first.Hosts) > 0 {
		fmt.Fprintf(w, "\nA member answers clients with TLS, and lets in those with a certificate of this CA:\n\n"+
			"  %s server --listen-client-urls https://%s:2379 \\\n"+
			"    --cert-file %s --key-file %s --trusted-ca-file %s\n",
			a.Program, first.Hosts[0], path(first.CommonName+".crt"), path(first.CommonName+".key"), path("ca.crt"))
	}
	if last := requests[len(requests)-1]; len(last.Hosts) == 0 {
		fmt.Fprintf(w, "\nA client, which may be etcdctl:\n\n  %s status --endpoints https://HOST:2379 \\\n"+
			"    --cacert %s --cert %s --key %s\n",
			a.Program, path("ca.crt"), path(last.CommonName+".crt"), path(last.CommonName+".key"))
	}
	fmt.Fprintf(w, "\nThe certificates end in %d days. Servers read new ones without a restart.\n", c.Days)
	return nil
}
