package admin

import (
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"net/textproto"
	"strconv"
	"strings"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/diagnosis/adminapi"
	"github.com/balsa-raft/balsa/internal/network/origin"
)

// handler serves the protocol of package adminapi.
type handler struct {
	member   *member
	group    balsa.GroupID // unless it is zero, the only group that is served
	options  Options
	browsers origin.Policy
}

// failure is an error that a client may see. It has no text of the application's errors.
type failure struct {
	Status int    `json:"status"` // of HTTP
	Text   string `json:"text"`
}

func fail(status int, format string, args ...any) *failure {
	return &failure{status, fmt.Sprintf(format, args...)}
}

func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	header := w.Header()
	header.Set(adminapi.Header, "1")
	header.Set("Cache-Control", "no-store")
	header.Set("X-Content-Type-Options", "nosniff")
	// Without TLS, a page can hide its origin in a GET for an image or a script. This makes the browser drop the
	// response.
	header.Set("Cross-Origin-Resource-Policy", "same-origin")
	result, f := h.respond(w, r)
	if f != nil {
		http.Error(w, f.Text, f.Status)
		return
	}
	header.Set("Content-Type", "application/json")
	if result != nil {
		json.NewEncoder(w).Encode(result) // an error means that the client is gone
	}
}

func (h *handler) respond(w http.ResponseWriter, r *http.Request) (any, *failure) {
	if f := h.checkBrowser(r); f != nil || r.Method == http.MethodHead {
		return nil, f
	}
	if h.options.Authorize != nil {
		if err := h.options.Authorize(r); err != nil {
			// Without WWW-Authenticate, a browser stores no password that another page's request could carry.
			return nil, fail(http.StatusUnauthorized, "%v", err)
		}
	}
	group, f := h.selectGroup(r)
	if f != nil {
		return nil, f
	}
	// The handler does not know its prefix, so it looks only at the end of the path.
	switch last := r.URL.Path[strings.LastIndex(r.URL.Path, "/")+1:]; {
	case last == "" && r.Method == http.MethodGet:
		return h.survey(r, group)
	case last == adminapi.ChangePath && r.Method == http.MethodPost:
		return h.change(w, r, group)
	}
	return nil, fail(http.StatusNotFound, "this is Balsa's admin handler: it serves GET PREFIX/ and POST PREFIX/change")
}

// checkBrowser passes no path: the policy lets other pages link to the server's console, but "/" is a report here.
func (h *handler) checkBrowser(r *http.Request) *failure {
	err := h.browsers.Check(origin.Request{
		Method: r.Method, Host: r.Host, Header: textproto.MIMEHeader(r.Header), TLS: r.TLS != nil,
	})
	switch {
	case errors.Is(err, origin.ErrUnknownHost):
		return fail(http.StatusMisdirectedRequest, "%v %q: use an IP address or https, or add the name to "+
			"admin.Options.Hosts", origin.ErrUnknownHost, origin.HostName(r.Host))
	case err != nil:
		return fail(http.StatusForbidden,
			"requests from pages of other origins are not allowed: enter this URL in the address bar")
	}
	return nil
}

func (h *handler) selectGroup(r *http.Request) (balsa.GroupID, *failure) {
	query := r.URL.Query()
	if !query.Has(adminapi.GroupParameter) {
		return h.group, nil
	}
	number, err := strconv.ParseUint(query.Get(adminapi.GroupParameter), 10, 64)
	switch id := balsa.GroupID(number); {
	case !h.member.access.IsHost():
		return 0, fail(http.StatusBadRequest, "this application has only one group: omit --group")
	case err != nil || id == 0:
		return 0, fail(http.StatusBadRequest, "the group must be a decimal number from 1")
	case h.group != 0 && id != h.group:
		return 0, fail(http.StatusBadRequest, "this handler serves only group %d: use that of the Host", h.group)
	default:
		return id, nil
	}
}

func (h *handler) survey(r *http.Request, group balsa.GroupID) (any, *failure) {
	a := h.member.serve(r.Context(), request{Kind: askSurvey, Group: group})
	if a.Failure != nil {
		return nil, a.Failure
	}
	a.Survey.ServedBy = diagnosis.ID(h.member.id)
	return a.Survey, nil
}

func (h *handler) change(w http.ResponseWriter, r *http.Request, group balsa.GroupID) (any, *failure) {
	if h.options.Authorize == nil {
		return nil, fail(http.StatusForbidden, "this admin handler is read-only: the application must set "+
			"admin.Options.Authorize to allow changes")
	}
	// A form can send no JSON, and another page's script needs a CORS preflight for it, which is never granted.
	if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); kind != "application/json" {
		return nil, fail(http.StatusUnsupportedMediaType, "set Content-Type to application/json")
	}
	var c adminapi.Change
	decoder := json.NewDecoder(http.MaxBytesReader(w, r.Body, requestBytesMax/8)) // a relay may escape each byte
	decoder.DisallowUnknownFields()                                               // a later release may add a condition
	if err := decoder.Decode(&c); err != nil {
		return nil, fail(http.StatusBadRequest, "the request is invalid, or needs a later release of Balsa: %v", err)
	}
	if f := h.resolveName(&c); f != nil {
		return nil, f
	}
	a := h.member.serve(r.Context(), request{Kind: askChange, Group: group, Change: c})
	return adminapi.Changed{Member: c.Member}, a.Failure
}

// resolveName sets c.Member, and leaves in c.Name the name that the member is to have.
func (h *handler) resolveName(c *adminapi.Change) *failure {
	switch {
	case c.Name == "":
	case h.options.MemberID != nil:
		c.Member = diagnosis.ID(h.options.MemberID(c.Name))
	default:
		id, err := strconv.ParseUint(strings.TrimPrefix(c.Name, "0x"), 16, 64)
		if err != nil {
			return fail(http.StatusBadRequest, "%q is no member ID: pass its Config.ID in hexadecimal", c.Name)
		}
		c.Member, c.Name = diagnosis.ID(id), ""
	}
	if c.Member == 0 {
		return fail(http.StatusBadRequest, "a member's ID cannot be zero: pass its Config.ID in hexadecimal")
	}
	return nil
}
