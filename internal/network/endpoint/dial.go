package endpoint

import (
	"context"
	"net"
)

// DialFunc is the type of net.Dialer.DialContext.
type DialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

type dialKey struct{}

// WithSimulatedDial returns a context whose connections are made on a simulated network: see package serverenv.
func WithSimulatedDial(ctx context.Context, dial DialFunc) context.Context {
	return context.WithValue(ctx, dialKey{}, dial)
}

// SimulatedDial returns the function that ctx carries, or nil.
func SimulatedDial(ctx context.Context) DialFunc {
	dial, _ := ctx.Value(dialKey{}).(DialFunc)
	return dial
}

// SimulatedOnly is set by the drills before all other use. Otherwise a dial whose context has lost the simulated
// network would leave the process.
var SimulatedOnly bool

// Dialer returns the dial function of ctx: the simulated network's, or else the operating system's.
func Dialer(ctx context.Context) DialFunc { return DialerOr(ctx, new(net.Dialer).DialContext) }

// DialerOr is Dialer with the caller's own function for the operating system's network.
func DialerOr(ctx context.Context, direct DialFunc) DialFunc {
	if dial := SimulatedDial(ctx); dial != nil {
		return dial
	}
	if SimulatedOnly {
		return func(_ context.Context, network, _ string) (net.Conn, error) {
			return nil, &net.OpError{Op: "dial", Net: network, Err: net.ErrClosed}
		}
	}
	return direct
}
