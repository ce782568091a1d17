package loader

import (
	"cmp"
	"maps"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/archive/archiveurl"
	"github.com/balsa-raft/balsa/internal/base/suggest"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/network/transport"
)

// An application's settings follow the fields of etcd's embed.Config where those differ from etcd's flags: they
// override the file without guardFile, and an empty list of listen URLs means none.

// checkNames rejects an unknown flag. On a command line, the parser has done that.
func (in Input) checkNames() error {
	for _, name := range slices.Sorted(maps.Keys(in.Flags)) {
		if IsFlag(name) {
			continue
		}
		spelled := strings.ToLower(strings.TrimLeft(name, "-"))
		hint := suggest.DidYouMean(cmp.Or(meantSetting(spelled), spelled), settingNames(), "")
		for _, prefix := range []string{"experimental-", "initial-", "data-"} { // etcd's fields may lack these
			if IsFlag(prefix + spelled) {
				hint = " (did you mean " + prefix + spelled + "?)"
			}
		}
		return Invalid(`unknown setting %q%s: use the name of a flag of "balsa server", without the leading dashes`,
			name, hint)
	}
	return nil
}

// disableListeners applies the listen URLs that are set, but empty.
func (r *Draft) disableListeners(flags map[string]string) {
	for name, none := range map[string]string{"listen-client-urls": "", "listen-peer-urls": endpoint.Nowhere} {
		if value, isSet := flags[name]; isSet && value == "" {
			r.values[name] = sourcedValue{none, fromFlag, "--" + name}
		}
	}
}

// keepPlaceholderDB changes a default, because applications detect a first start by member/snap/db.
func (r *Draft) keepPlaceholderDB() {
	if g := r.values["placeholder-db"]; g.origin == fromDefault {
		g.value = "true"
		r.values["placeholder-db"] = g
	}
}

// anchorFiles makes the paths of files absolute, because an application may change its working directory.
func (r *Draft) anchorFiles() {
	for name, g := range r.values {
		isFile := strings.HasSuffix(name, "-file") || name == "audit-log" && g.value != "-"
		if isFile && g.value != "" {
			g.value = anchor(g.value)
		}
		if name == "auth-token" {
			g.value = anchorKeyFiles(g.value)
		}
		r.values[name] = g
	}
}

// anchorKeyFiles is anchorFiles for the options of --auth-token, whose files each restart of the member reads again.
func anchorKeyFiles(text string) string {
	options := strings.Split(text, ",")
	for i, option := range options {
		name, path, _ := strings.Cut(strings.TrimSpace(option), "=")
		isFile := strings.HasSuffix(name, "-key") && path != ""
		if isFile && !strings.Contains(anchor(path), ",") { // a comma would end the option
			options[i] = name + "=" + anchor(path)
		}
	}
	return strings.Join(options, ",")
}

// anchor is absPath, unless the working directory is below one that this user may not traverse. It does not use
// package abspath: below a symbolic link, that would find another "../data" than the releases have used.
func anchor(path string) string {
	if _, err := os.Stat(absPath(".")); err != nil {
		return path
	}
	return absPath(path)
}

// anchorDirs is anchorFiles for the directories, once their defaults are known.
func (c *Server) anchorDirs() {
	c.Dir = anchor(c.Dir)
	if c.WALDir != "" {
		c.WALDir = anchor(c.WALDir)
	}
	if c.Place.EtcdWAL != "" {
		c.Place.EtcdWAL = anchor(c.Place.EtcdWAL)
	}
	if c.Backup.URL != "" && archiveurl.IsRelative(c.Backup.URL) {
		c.Backup.URL = anchor(c.Backup.URL)
	}
}

// advertiseActualPorts lets the server advertise its listeners in place of a port 0, which no client can dial.
func (c *Server) advertiseActualPorts() {
	hasNoPort := func(u string) bool { return transport.AnyPort(endpoint.AddressOf(u)) }
	if slices.ContainsFunc(c.AdvertiseClientURLs, hasNoPort) {
		c.AdvertiseClientURLs = nil
	}
}

// checkNoPeerListener rejects a member that has peers, but no listener for them.
func (c *Server) checkNoPeerListener() error {
	if c.ListenPeer != endpoint.Nowhere {
		return nil
	}
	hasPeers := len(c.InitialCluster) > 1 || c.JoinEndpoints != nil || c.Existing && !c.Place.HasData
	if c.Place.Members > 0 {
		hasPeers = c.Place.Members > 1 && !c.ForceNew // the start checks that the flag has removed them
	}
	if hasPeers {
		return Invalid("--listen-peer-urls is empty, but this cluster has other members: set it to a URL that they " +
			"can reach")
	}
	return nil
}

// ClientURLs returns --listen-client-urls, with each port 0 replaced by the port of the running member's listener.
func (c *Server) ClientURLs(listeners []net.Addr) (urls []string) {
	var opened []string // the configured address of each listener; http:// and https:// share one with a fixed port
	for _, u := range c.listenClient {
		address := endpoint.AddressOf(u)
		if transport.AnyPort(address) {
			host, _, _ := net.SplitHostPort(address)
			_, port, _ := net.SplitHostPort(listeners[len(opened)].String())
			u = endpoint.URLOf(net.JoinHostPort(host, port), endpoint.IsSecure(u))
		}
		if transport.AnyPort(address) || !slices.Contains(opened, address) {
			opened = append(opened, address)
		}
		urls = append(urls, u)
	}
	return urls
}
