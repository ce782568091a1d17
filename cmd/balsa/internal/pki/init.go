package pki

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/base/shell"
	"github.com/balsa-raft/balsa/internal/server/certdir"
)

func certsInitCommand(a *cli.App) *cobra.Command {
	c := &certdir.Generator{
		Program: a.Program, Warnf: func(format string, args ...any) { cli.Warnf(a.Stderr, format, args...) },
	}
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
		RunE: func(_ *cobra.Command, args []string) error {
			orders, err := c.Init(args)
			if err != nil {
				return err
			}
			return printUsage(a, c, orders)
		},
	}
	cmd.Flags().StringVar(&c.Dir, "dir", "certs", "output directory")
	cmd.Flags().StringSliceVar(&c.Clients, "clients", nil,
		"names of client certificates, which are also user names for certificate authentication "+
			"(default in a new directory: client)")
	cmd.Flags().IntVar(&c.Days, "days", 365, "validity of the certificates in days; the CA is valid for ten years")
	cmd.Flags().BoolVar(&c.Overwrite, "overwrite", false,
		"replace the named certificates, or without names renew all; the CA is never replaced or created")
	return cmd
}

// printUsage lists the new files and shows how to use them.
func printUsage(a *cli.App, c *certdir.Generator, orders []certdir.Order) error {
	w, verb := a.Stdout, "Renewed"
	if slices.ContainsFunc(orders, func(o certdir.Order) bool { return o.Renews == nil }) {
		verb = "Created"
	}
	fmt.Fprintf(w, "%s in %s, each with a .key file and signed by ca.crt:\n\n", verb, c.Dir)
	var expires time.Time
	for _, o := range orders {
		chain, err := certs.Read(c.Path(o.Name + ".crt"))
		if err != nil {
			return err
		}
		expires = chain[0].NotAfter
		what := "client"
		if hosts := certdir.Hosts(chain[0]); len(hosts) > 0 {
			what = "member at " + strings.Join(hosts, ", ")
		}
		cli.Linef(w, "  %-12s  %s", o.Name+".crt", what)
	}
	path := func(name string) string { return cli.Quote(c.Path(name)) }
	if first := orders[0]; first.Renews == nil && len(first.Request.Hosts) > 0 {
		fmt.Fprintf(w, "\nServe clients with mutual TLS:\n\n"+
			"  %s server --listen-client-urls %s"+shell.Continuation+
			"--cert-file %s --key-file %s --trusted-ca-file %s\n",
			a.Program, cli.Quote("https://"+net.JoinHostPort(first.Request.Hosts[0], "2379")),
			path(first.Name+".crt"), path(first.Name+".key"), path("ca.crt"))
	}
	if last := orders[len(orders)-1]; last.Renews == nil && len(last.Request.Hosts) == 0 {
		fmt.Fprintf(w, "\nConnect as a client (etcdctl takes the same TLS flags):\n\n"+
			"  %s status --endpoints https://HOST:2379"+shell.Continuation+
			"--cacert %s --cert %s --key %s\n",
			a.Program, path("ca.crt"), path(last.Name+".crt"), path(last.Name+".key"))
	}
	if c.Overwrite {
		fmt.Fprint(w, "\nCopy each .crt file with its .key file over the old pair on its host.\n")
	}
	fmt.Fprintf(w, "\nThe certificates expire in %d days. Servers reload renewed ones without a restart.\n",
		time.Until(expires).Round(certdir.Day)/certdir.Day)
	return nil
}
