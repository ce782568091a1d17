package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/diagnosis/adminapi"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/rtt"
)

// An application advertises no HTTP address. So its members exchange requests on peer streams with the route
// peerquery.AdminRoute. A stream carries one request and one response, each as a line of JSON.

// requestBytesMax bounds a request. A longer one is rejected.
const requestBytesMax = 32 << 10

// listen serves the peers' streams until the process stops. The transport bounds their number.
func (m *member) listen() {
	listener := m.access.Transport.GroupListener(m.access.Ctx, peerquery.AdminRoute)
	m.access.SetCommandVersion(peerquery.AdminRoute, 1)
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go m.serveStream(conn)
		}
	}()
}

func (m *member) serveStream(conn net.Conn) {
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(m.access.RTT.Timeout(diagnosis.ReportTimeout, rtt.Step)))
	q := request{isFromPeer: true}
	if json.NewDecoder(io.LimitReader(conn, requestBytesMax)).Decode(&q) != nil {
		return
	}
	a := m.serve(m.access.Ctx, q)
	conn.SetDeadline(time.Now().Add(adminapi.SurveyTimeout))
	json.NewEncoder(conn).Encode(a) // after an error, the peer reports that it has no response
}

var errNoHandler = errors.New("it serves no reports: its application does not call admin.Handler")

// ask sends a request to a peer.
func (m *member) ask(ctx context.Context, id balsa.NodeID, q request) (a response, _ error) {
	timeout := q.timeout() + m.access.Transport.RTT(id).Timeout(0, rtt.Call)
	if q.Kind != askReport { // the peer explains its own timeout better
		timeout += diagnosis.ReportTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := m.checkHandler(ctx, id); err != nil {
		return a, err
	}
	conn, err := m.access.Transport.DialGroup(ctx, id, peerquery.AdminRoute)
	if err != nil {
		return a, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	err = json.NewEncoder(conn).Encode(q)
	if err == nil {
		err = json.NewDecoder(io.LimitReader(conn, adminapi.SurveyBytesMax)).Decode(&a)
	}
	if err != nil {
		return response{}, cmp.Or(ctx.Err(), err)
	}
	if f := a.Failure; f != nil && (f.Status < 400 || f.Status > 599) { // net/http panics on an invalid status
		f.Status = http.StatusBadGateway
	}
	return a, nil
}

// checkHandler tells a peer that does not listen on the route from one that does not respond.
func (m *member) checkHandler(ctx context.Context, id balsa.NodeID) error {
	address := m.access.Transport.ConnectedAt()[id]
	if address == "" {
		for _, c := range m.first().Connections() {
			if c.ID == id && c.Err != nil {
				return c.Err
			}
		}
		return errors.New("its peers have no connection to it")
	}
	responder, _, err := m.access.PeerAt(ctx, address).CommandVersion(peerquery.AdminRoute)
	if err == nil && responder != id {
		return errNoHandler
	}
	return err
}

// forward is ask for a request whose response goes to the client.
func (m *member) forward(ctx context.Context, id balsa.NodeID, q request) response {
	a, err := m.ask(ctx, id, q)
	switch {
	case errors.Is(err, errNoHandler):
		a.Failure = fail(http.StatusServiceUnavailable, "member %x has to serve this request, but its application "+
			"does not call admin.Handler: mount the handler on every member", id)
	case err != nil:
		a.Failure = fail(http.StatusGatewayTimeout, "member %x has to serve this request, but has not responded: %s",
			id, publicText(err.Error()))
	}
	return a
}
