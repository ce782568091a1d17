// Package trace breaks down the latency of a write: the steps it takes through the members of a cluster, and the
// duration of each. Use it to export a member's metrics, or to find out why writes are slow. This package is stable.
//
// A member reports its metrics to a Sink when it is asked, and the latencies that make up its writes to a Meter. With a
// Tracer, it reports each step of each write, with the log indexes involved. Without a Tracer there is no overhead.
// "balsa bench --trace" joins the steps of all members, and prints the critical path.
package trace
