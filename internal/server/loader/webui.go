package loader

import (
	"net/http"

	"github.com/balsa-raft/balsa/internal/page/live"
)

// webUISetting enables the web UI.
var webUISetting = wordSetting("page", "off", "web console at / for the cluster and its keys: off, read, or edit, "+
	"which also allows changing keys", []string{"off", "read", "edit"},
	func(c *Server) *string { return &c.page }).overridableIf(override.turnsOff)

// addWebUI adds the web UI to the server, if it is enabled.
func (c *Server) addWebUI() {
	if c.page == "off" {
		return
	}
	options := live.Options{Edit: c.page == "edit"}
	c.Page = func(calls http.Handler) http.Handler { return live.Handler(calls, options) }
}
