// Package writepath turns the hops that members report to a trace.Tracer into the latency of each step of a write.
//
// A Recorder is a Tracer that stores the hops with timestamps. Ways joins the records of all members with the calls
// that were made, and finds each write's critical path: the leader's disk and the followers work in parallel, and of
// those needed for a quorum only the slowest counts.
//
//	recorders -> []Hop --+
//	                     +-> Ways -> []Way -> Summarize -> Summary
//	callers  -> []Call --+
//
// Timestamps are compared across members, so they must come from one clock: the members must run in one process, or in
// a simulation.
package writepath
