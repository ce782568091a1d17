// Package rtt derives the deadlines between members from the round-trip time (ADR 34).
//
// There is one rule: an exchange may take twice as long as its round trips, and at least a fixed time that suits a LAN.
// A fixed time alone would limit the distance between members, and TLS and peer keys would each lower that limit.
package rtt

import "time"

// Estimate is a round-trip time between members. With zero, each deadline has its fixed time.
//
// Assume gives the estimate for a peer that may not be connected yet. A client should not wait that long for a peer
// that is down, so the calls that it causes use the measured one: see transport.Transport.RTT.
type Estimate time.Duration

// assumedMax is the estimate for etcd's longest election timeout.
const assumedMax = Estimate(5 * time.Second)

// Assume returns the round-trip time for which the manual recommends an election timeout.
func Assume(electionTimeout time.Duration) Estimate {
	return min(Estimate(electionTimeout/10), assumedMax)
}

// Trips is a number of round trips.
type Trips int

// The round trips of the usual exchanges.
const (
	// Step is a dial with its name lookup, or a request on an open connection with one retransmission.
	Step Trips = 2
	// Query is a request on a new connection: four round trips with TLS or with peer keys, and six with both.
	Query Trips = 5
	// Call is a gRPC call on a new peer stream.
	Call = Query + 2
	// Handshake opens a connection. One side may have to query another member meanwhile.
	Handshake = 2 * Query
	// Procedure is a few requests in sequence, such as a login and a membership change, or an election.
	Procedure = 3 * Query
)

// Timeout returns how long an exchange of n round trips may take.
func (e Estimate) Timeout(least time.Duration, n Trips) time.Duration {
	return max(least, 2*time.Duration(n)*time.Duration(e))
}
