// Package admin is the stable HTTP handler for "balsa status", "doctor", "members" and "move-leader". Use it to operate
// an application as you would a server. It links only the standard library. Mount the handler on every member, under
// any prefix:
//
//	mux.Handle("/balsa/", admin.Handler(node, admin.Options{Authorize: check}))
//
// Then pass the URL of any member to the command, which reaches the others through it:
//
//	balsa doctor --endpoints http://10.0.0.1:8001/balsa
//
// The handler serves reports as JSON. They have addresses, paths and log positions, but no commands, state, Member.Data
// or texts of the application's errors. See docs/embed/admin.md.
package admin

import (
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"net/http"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/network/origin"
	"github.com/balsa-raft/balsa/internal/node"
)

// Node is a *balsa.Node, a *balsa.Host, or a type that embeds one of them. No other type can implement it.
//
// Definition:
//
//	type Handle interface {
//		// Has unexported methods.
//	}
type Node = node.Handle

// Options configure a Handler. With the zero value, every client can read the reports, and none can change anything.
type Options struct {
	// Authorize enables membership changes and leadership transfers. It decides on every request: reads use GET, and
	// changes POST. The client sees the text of its error.
	//
	// The command sends --user as basic authentication, BALSA_AUTH_JWT_TOKEN as a bearer token, and --cert as its TLS
	// certificate.
	Authorize func(*http.Request) error
	// Hosts are the names under which web browsers may use the handler without TLS, besides IP addresses and
	// localhost. Any other name may be the result of DNS rebinding. Other clients may use any name.
	Hosts []string
	// MemberID is for an application that derives each member's ID from its name. "balsa members add" then takes that
	// name, instead of a hexadecimal ID, and sets Member.Name.
	MemberID func(name string) balsa.NodeID
}

// Handler returns the handler for a member. From then on, and until the node is closed, the member also responds to the
// handlers of its peers, over the peer port.
//
// The handler of a Host serves the list of hosts, and each group with "balsa --group". The handler of one of its Nodes
// serves only that group.
func Handler(member Node, o Options) http.Handler {
	access := node.AccessOf(member)
	return &handler{member: attach(access), group: access.Group, options: o, browsers: origin.NewPolicy(nil, o.Hosts)}
}

// BasicAuth returns an Options.Authorize that accepts one user, as in "balsa --user NAME:PASSWORD". For an empty
// password, as from an unset variable, it returns nil, so the handler is read-only. Use TLS to protect the password.
func BasicAuth(user, password string) func(*http.Request) error {
	if password == "" {
		return nil
	}
	want := sha256.Sum256([]byte(user + ":" + password)) // the time of the comparison would reveal the length
	return func(r *http.Request) error {
		user, password, _ := r.BasicAuth()
		got := sha256.Sum256([]byte(user + ":" + password))
		if subtle.ConstantTimeCompare(got[:], want[:]) != 1 {
			return errors.New("the user or the password is missing or wrong")
		}
		return nil
	}
}
