package settings

import (
	"net/http"
	"net/url"
	"slices"

	"github.com/balsa-raft/balsa/page/live"
)

// webUISetting says whether people can look at the cluster in a browser.
var webUISetting = wordSetting("page", "off", "a page at / that shows the cluster and its keys: off, read, or edit, "+
	"with which people can change keys there", []string{"off", "read", "edit"},
	func(c *Server) *string { return &c.page })

// addWebUI has the server answer people who use a browser, if its settings say so.
func (c *Server) addWebUI() {
	if c.page == "off" {
		return
	}
	options := live.Options{Edit: c.page == "edit", Hosts: slices.Clone(c.Config.HostWhitelist)}
	for _, text := range slices.Concat(c.advertise, c.listenClient, c.clientHTTP) {
		if u, err := url.Parse(text); err == nil {
			options.Hosts = append(options.Hosts, u.Hostname())
		}
	}
	c.Config.Page = func(calls http.Handler) http.Handler { return live.Handler(calls, options) }
}
