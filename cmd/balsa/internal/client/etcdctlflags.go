package client

import (
	"cmp"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/spf13/pflag"
)

// etcdctlFlag is an etcdctl flag that is either ignored or, if it needs a feature that Balsa lacks, rejected.
type etcdctlFlag struct {
	name, shorthand string
	isBool          bool
	rejection       string // the error for any value other than allowed; empty: all values are accepted
	allowed         string
	given           string
}

const noSRV = "DNS discovery is not supported: list the servers in --endpoints"

var etcdctlFlags = []etcdctlFlag{
	{name: "debug", isBool: true},
	{name: "keepalive-time"},
	{name: "keepalive-timeout"},
	{name: "max-request-bytes"},
	{name: "max-recv-bytes"},
	{name: "insecure-discovery", isBool: true},
	{name: "discovery-srv", shorthand: "d", rejection: noSRV},
	{name: "discovery-srv-name", rejection: noSRV},
}

func (f *etcdctlFlag) String() string { return f.given }
func (f *etcdctlFlag) Type() string   { return "string" }

// Set accepts every value; checkEtcdctlFlags rejects later. An error from Set would echo the value, which may be a
// password.
func (f *etcdctlFlag) Set(value string) error {
	f.given = value
	return nil
}

// checkEtcdctlFlags returns an error if a flag needs a feature that Balsa lacks.
func checkEtcdctlFlags(fs *pflag.FlagSet) (err error) {
	fs.Visit(func(given *pflag.Flag) {
		if f, ok := given.Value.(*etcdctlFlag); ok && f.rejection != "" && f.given != f.allowed {
			err = cmp.Or(err, cli.InputError("--%s: %s", f.name, f.rejection))
		}
	})
	return err
}

// addEtcdctlFlags adds all these flags. The help of balsa does not list them.
func addEtcdctlFlags(a *cli.App, fs *pflag.FlagSet) {
	if a.Tool != "" {
		fs.Int("max-request-bytes", 0, "size limit of a request (default: 2 MiB)")
		fs.Int("max-recv-bytes", 0, "size limit of a response (default: 2 GiB)")
		fs.Duration("keepalive-time", 0, "ignored")
		fs.Duration("keepalive-timeout", 0, "ignored")
	}
	for _, f := range etcdctlFlags {
		if fs.Lookup(f.name) != nil {
			continue
		}
		added := fs.VarPF(&f, f.name, f.shorthand, "as in etcdctl")
		added.Hidden = true
		if f.isBool {
			added.NoOptDefVal = "true"
		}
	}
}
