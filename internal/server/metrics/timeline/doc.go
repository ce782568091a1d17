// Package timeline records a member's recent metrics and events, and merges those of all members into one report. The
// web console and the diagnosis read it, so neither needs Prometheus.
//
// A Recorder takes differences of the existing counters and histograms, and adds no work to a request. It keeps two
// tiers of points, of 2 seconds and of one minute, and a list of events. An Observer turns the node's state changes
// into events. All of it is bounded by count and never by age, so a clock jump cannot erase it.
//
// The history is a diagnostic aid. If its file cannot be read or written, the member runs on with what is in memory.
package timeline
