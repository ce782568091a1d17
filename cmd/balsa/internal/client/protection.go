package client

import (
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/base/lazyregexp"
	"github.com/balsa-raft/balsa/internal/base/suggest"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/spf13/pflag"
)

// checkProtection rejects a command for which TLS was meant, but which would send its password and data without TLS, or
// trust any public CA. The endpoints must be normalized.
func (c *Client) checkProtection(a *cli.App, fs *pflag.FlagSet) error {
	if c.TLS.cacert == "" {
		// Scripts for etcdctl pass empty flags if their cluster has no TLS.
		if fs.Changed("cacert") && !c.asEtcdctl {
			return cli.InputError("--cacert is empty, as from an unset shell variable: give it a file, or remove it")
		}
		// A profile for etcdctl may have kept ETCDCTL_CA_FILE. Local endpoints without TLS would use no CA.
		needsNoCA := c.asEtcdctl && !slices.ContainsFunc(c.Endpoints, func(e string) bool {
			return endpoint.IsSecure(e) || leavesHost(endpoint.Of(e))
		})
		if variable, meant := misspelledCA(a.Environ()); variable != "" && !needsNoCA {
			return cli.InputError("%s is not a known variable, so its CA would not be used: rename it to %s, or "+
				"unset it", variable, meant)
		}
	}
	if c.TLS.cacert == "" && c.TLS.cert == "" {
		return nil
	}
	for _, e := range c.Endpoints {
		if to := endpoint.Of(e); !to.Secure && leavesHost(to) {
			return cli.InputError("the endpoint http://%s has no TLS, although --cacert or --cert is set: write "+
				"https://%[1]s, or remove those flags and their variables", to.Address)
		}
	}
	return nil
}

func leavesHost(to endpoint.Endpoint) bool {
	return to.Network == "tcp" && !endpoint.IsLocal(to.Address)
}

var clientVariable = lazyregexp.New(`(?i)^(BALSA|ETCDCTL)_([\w-]+)=.`)

// caNames has "cafile" because ETCDCTL_CA_FILE was the variable of etcdctl before 3.4.
var caNames = []string{"cacert", "cafile", "cacertfile"}

// misspelledCA returns a variable that seems to be meant for --cacert, and the right one.
func misspelledCA(environ []string) (variable, meant string) {
	for _, pair := range slices.Sorted(slices.Values(environ)) {
		m := clientVariable().FindStringSubmatch(pair)
		if m == nil {
			continue
		}
		variable, meant = m[1]+"_"+m[2], strings.ToUpper(m[1])+"_CACERT"
		name := strings.NewReplacer("_", "", "-", "").Replace(strings.ToLower(m[2]))
		if variable != meant && (name == "ca" || suggest.Nearest(name, caNames, 1) != "") {
			return variable, meant
		}
	}
	return "", ""
}
