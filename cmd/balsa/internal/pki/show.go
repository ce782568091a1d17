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

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/server/certdir"
)

// Command returns "balsa certs".
func Command(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "certs [FILE|DIR...]",
		Short: "Inspect or create TLS certificates",
		Long: `Show the name, expiry date, issuer and hosts of certificates. The default is the
directory certs, where "balsa certs init" creates them.

The exit code is 1 if a certificate has expired, cannot be read, does not match
the .key file beside it, or fails verification by its issuer among the files. If
the files have only other CAs, that is a warning.`,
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
	var read []certdir.File
	var errs []error
	for _, path := range paths {
		files := []string{path}
		if info, err := os.Stat(path); err != nil {
			return cli.InputError(`%w; "balsa certs init" creates certificates`, err)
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
			if len(all) > 0 {
				read = append(read, certdir.File{Path: file, Chain: all})
			}
			for _, cert := range all {
				name := cert.Subject.CommonName
				ends, ended := expiry(cert, time.Now())
				if ended {
					errs = append(errs, fmt.Errorf("%s: the certificate of %s has expired", file, name))
				}
				rows = append(rows, []string{file, name, ends, cert.Issuer.CommonName, purpose(cert)})
			}
		}
	}
	if len(rows) > 0 {
		(&client.Printer{W: a.Stdout}).Columns([]string{"FILE", "NAME", "EXPIRES", "SIGNED BY", "FOR"}, rows)
	} else if len(errs) == 0 {
		return cli.InputError(`no certificates in %s: "balsa certs init" creates them`,
			strings.Join(paths, ", "))
	}
	warnf := func(format string, args ...any) { cli.Warnf(a.Stderr, format, args...) }
	return errors.Join(append(errs, certdir.Verify(read, warnf)...)...)
}

// expiry formats a certificate's expiry.
func expiry(cert *x509.Certificate, now time.Time) (text string, expired bool) {
	left := cert.NotAfter.Sub(now)
	date := cert.NotAfter.Format(time.DateOnly)
	switch {
	case left < 0:
		return "expired " + date, true
	case left < 2*certdir.Day:
		return fmt.Sprintf("in %d h, %s", int(left.Hours()), date), false
	}
	return fmt.Sprintf("in %d days, %s", int((left+certdir.Day/2)/certdir.Day), date), false
}

// purpose describes what a certificate is valid for.
func purpose(cert *x509.Certificate) string {
	if cert.IsCA {
		return "signing (CA)"
	}
	hosts := certdir.Hosts(cert)
	if len(hosts) == 0 {
		return "clients"
	}
	return strings.Join(hosts, ", ")
}
