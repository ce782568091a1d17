package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/diagnosis/adminapi"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/dial"
)

// An endpoint may be the handler of package admin in an application, such as http://HOST:PORT/balsa. A path alone does
// not show that, because a server ignores the path, as etcd does.

// usualPrefix is tried for an endpoint without a path. A handler that is mounted at the root serves it too.
const usualPrefix = "/balsa"

// ErrApplication is wrapped by the error of Dial if the endpoint has an admin handler at the usual prefix.
var ErrApplication = errors.New("this is an application on the Balsa library, and not a server")

const applicationHint = `only "status", "doctor", "move-leader", and "members" with list, add, promote and remove ` +
	"work with an application"

// ForApplications gives a command that has the flags of AddFlags its implementation for applications.
func ForApplications(cmd *cobra.Command, c *Client, run func(ctx context.Context, args []string) error) {
	c.forApplications = run
	cmd.Flags().Uint64Var(&c.Group, "group", 0, "the `ID` of one group of a multi-raft application")
}

// run runs the implementation of a command that suits the endpoints.
func (c *Client) run(cmd *cobra.Command, args []string, forServers func(*cobra.Command, []string) error) error {
	ctx := cmd.Context()
	if c.forApplications != nil && cmd.Flags().Changed("group") {
		if c.Group == 0 {
			return cli.InputError("--group must be 1 or more: omit it for the list of hosts")
		}
		return c.forApplications(ctx, args)
	}
	hasPaths := !c.asEtcdctl && slices.ContainsFunc(c.RawEndpoints, func(e string) bool { return pathOf(e) != "" })
	switch {
	case !hasPaths, c.IsUnused:
	case c.forApplications == nil && c.isAny(ctx, c.isApplication):
		return cli.InputError("%s: %v: %s", cmd.CommandPath(), ErrApplication, applicationHint)
	case c.forApplications != nil && c.leadsToApplication(ctx):
		return c.forApplications(ctx, args)
	}
	err := forServers(cmd, args)
	if errors.Is(err, ErrApplication) && c.forApplications != nil && !c.asEtcdctl {
		return c.forApplications(ctx, args)
	}
	return err
}

// leadsToApplication also holds if nothing responds, so that the errors are about the URLs that were typed.
func (c *Client) leadsToApplication(ctx context.Context) bool {
	return c.isAny(ctx, c.isApplication) || !c.isAny(ctx, c.isServer)
}

// isAny probes all endpoints concurrently, and returns at the first that passes.
func (c *Client) isAny(ctx context.Context, passes func(ctx context.Context, url string) bool) bool {
	ctx, cancel := context.WithTimeout(ctx, c.dialTimeout)
	defer cancel()
	urls := c.AdminURLs()
	results := make(chan bool, len(urls))
	for _, url := range urls {
		go func() { results <- passes(ctx, url) }()
	}
	for range urls {
		if <-results {
			return true
		}
	}
	return false
}

func (c *Client) isApplication(ctx context.Context, url string) bool {
	r, err := http.NewRequestWithContext(ctx, http.MethodHead, url+"/", nil)
	if err != nil {
		return false
	}
	response, _, err := c.roundTrip(r, 0)
	return err == nil && response.Header.Get(adminapi.Header) != ""
}

func (c *Client) isServer(ctx context.Context, url string) bool {
	var version struct{ EtcdServer string }
	response, body, err := c.Get(ctx, strings.TrimSuffix(url, pathOf(url)), "/version", 1<<10)
	return err == nil && response.StatusCode == http.StatusOK && json.Unmarshal(body, &version) == nil &&
		version.EtcdServer != ""
}

// pathOf returns the path of an endpoint as it was typed, without a slash at its end.
func pathOf(raw string) string {
	raw = strings.TrimSpace(raw)
	if strings.HasPrefix(raw, "unix:") || strings.HasPrefix(raw, "unixs:") {
		return ""
	}
	if _, rest, hasScheme := strings.Cut(raw, "://"); hasScheme {
		raw = rest
	}
	raw, _, _ = strings.Cut(raw, "?")
	_, path, _ := strings.Cut(raw, "/")
	return strings.TrimRight("/"+path, "/")
}

func adminURL(normalized, path string) string {
	at := endpoint.Of(normalized)
	return endpoint.URLOf(at.Address, at.Secure) + cmp.Or(path, usualPrefix)
}

// AdminURLs returns the endpoints as the URLs of admin handlers.
func (c *Client) AdminURLs() (urls []string) {
	for i, normalized := range c.given {
		urls = append(urls, adminURL(normalized, pathOf(c.RawEndpoints[i])))
	}
	return urls
}

// AdminError is a response with another status than 200.
type AdminError struct {
	Status int
	Text   string

	isForeign bool // it is not from the handler
}

// IsUnavailable reports whether the handler could not serve the request, and has changed nothing.
func (e *AdminError) IsUnavailable() bool {
	return !e.isForeign && e.Status == http.StatusServiceUnavailable
}

// Error escapes line breaks, because the application's text may include a name.
func (e *AdminError) Error() string { return escape.Line(e.Text) }

// CallAdmin fetches the survey of an admin handler or, if change is not nil, sends that. It follows no redirect, which
// could lead the login elsewhere. The error is a *ConnectError if the request was certainly not sent.
func (c *Client) CallAdmin(ctx context.Context, url string, change *adminapi.Change, result any) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout+adminapi.SurveyTimeout)
	defer cancel()
	var isConnected, failedInTLS atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn:          func(httptrace.GotConnInfo) { isConnected.Store(true) },
		TLSHandshakeDone: func(_ tls.ConnectionState, err error) { failedInTLS.Store(err != nil) },
	})
	r, err := c.adminRequest(ctx, url, change)
	if err != nil {
		return &ConnectError{Endpoint: url, Err: err}
	}
	response, body, err := c.roundTrip(r, adminapi.SurveyBytesMax)
	if op, ok := errors.AsType[*net.OpError](err); ok {
		err = op.Err // without the address
	}
	switch {
	case err != nil && failedInTLS.Load():
		return &ConnectError{Endpoint: url, Err: &dial.TLSError{Err: err}}
	case err != nil && !isConnected.Load():
		return &ConnectError{Endpoint: url, Err: err}
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("no response within %v", (c.Timeout + adminapi.SurveyTimeout).Round(time.Second))
	case err != nil:
		return err
	case response.StatusCode != http.StatusOK || response.Header.Get(adminapi.Header) == "":
		return adminError(response, body)
	}
	return json.Unmarshal(body, result)
}

func (c *Client) adminRequest(ctx context.Context, url string, change *adminapi.Change) (*http.Request, error) {
	method, path, body := http.MethodGet, "/", []byte(nil)
	if change != nil {
		method, path = http.MethodPost, "/"+adminapi.ChangePath
		body, _ = json.Marshal(change) // it has no type that can fail
	}
	if c.Group != 0 {
		path += fmt.Sprintf("?%s=%d", adminapi.GroupParameter, c.Group)
	}
	r, err := http.NewRequestWithContext(ctx, method, url+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Header.Set("Content-Type", "application/json")
	switch l := c.Login; {
	case l.JWT != "":
		r.Header.Set("Authorization", "Bearer "+l.JWT)
	case l.User != "":
		r.SetBasicAuth(l.User, l.Password)
	}
	return r, nil
}

// adminError does not show the body of another route of the application, which may be a whole page.
func adminError(response *http.Response, body []byte) error {
	e := &AdminError{Status: response.StatusCode, Text: strings.TrimSpace(string(body[:min(len(body), 1<<10)]))}
	e.isForeign = response.Header.Get(adminapi.Header) == ""
	if e.isForeign {
		e.Text = "HTTP status " + response.Status
	}
	switch {
	case e.Status == http.StatusUnauthorized, e.isForeign && e.Status == http.StatusForbidden:
		e.Status = http.StatusUnauthorized
		e.Text += ": pass the --user, --cert or BALSA_AUTH_JWT_TOKEN that the application requires"
	case e.isForeign && e.Status < http.StatusInternalServerError:
		e.Text = "no admin handler responds at this URL (" + e.Text + "): check its scheme and its path"
	case e.isForeign:
		e.Text += ", from the application or a proxy: read its log"
	}
	return e
}
