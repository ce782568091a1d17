// Package pki implements "balsa certs", which creates and inspects TLS certificates.
package pki

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/spf13/cobra"
)

func Command(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "certs [FILE|FOLDER...]",
		Short: "Show what certificates are for, and when they end",
		Long: `Show whom certificates are for, who has signed them, and when they end. Without
FILE it is those of the folder certs, where "balsa certs init" makes them.

Exit code 1: one of them has ended, or cannot be read.`,
		Args: cobra.ArbitraryArgs,
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				args = []string{"certs"}
			}
			return showCerts(a, args)
		},
	}
	cmd.AddCommand(certsInitCommand(a))
	return cmd
}

func showCerts(a *cli.App, paths []string) error {
	var rows [][]string
	var errs []error
	for _, path := range paths {
		files := []string{path}
		if info, err := os.Stat(path); err != nil {
			return cli.InputError("%w; \"balsa certs init\" makes certificates", err)
		} else if info.IsDir() {
			files = nil
			for _, pattern := range []string{"*.crt", "*.pem"} {
				names, _ := fs.Glob(os.DirFS(path), pattern) // path is not a pattern
				for _, name := range names {
					files = append(files, filepath.Join(path, name))
				}
			}
		}
		for _, file := range files {
			all, err := certs.Read(file)
			if err != nil {
				errs = append(errs, err)
			}
			for _, cert := range all {
				name := cert.Subject.CommonName
				ends, ended := expiry(cert, time.Now())
				if ended {
					errs = append(errs, fmt.Errorf("%s: the certificate of %s has ended", file, name))
				}
				rows = append(rows, []string{file, name, ends, cert.Issuer.CommonName, purpose(cert)})
			}
		}
	}
	if len(rows) > 0 {
		(&client.Printer{W: a.Stdout}).Columns([]string{"FILE", "NAME", "ENDS", "SIGNED BY", "FOR"}, rows)
	} else if len(errs) == 0 {
		return cli.InputError("there are no certificates in %s: \"balsa certs init\" makes some",
			strings.Join(paths, ", "))
	}
	return errors.Join(errs...)
}

// expiry says when a certificate ends.
func expiry(cert *x509.Certificate, now time.Time) (text string, ended bool) {
	left := cert.NotAfter.Sub(now)
	date := cert.NotAfter.Format(time.DateOnly)
	switch {
	case left < 0:
		return "ended " + date, true
	case left < 2*Day:
		return fmt.Sprintf("in %d h, %s", int(left.Hours()), date), false
	}
	return fmt.Sprintf("in %d days, %s", int((left+Day/2)/Day), date), false
}

// purpose says what a certificate is good for.
func purpose(cert *x509.Certificate) string {
	if cert.IsCA {
		return "signing others"
	}
	hosts := cert.DNSNames
	for _, ip := range cert.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	if len(hosts) == 0 {
		return "clients"
	}
	return strings.Join(hosts, ", ")
}
