// Package loop is a run's event loop, in virtual time.
//
// Everything in a run is an event of its Loop: a function called at a point in virtual time, always in the same
// goroutine. The Loop also holds the run's random sources, which derive from the seed, and a hash of all events
// (Loop.Trace). So a seed always gives the same run, and two runs with the same trace are the same run.
//
// As a consequence, one more draw from a shared source, or one more event, changes every seed's run. New code must
// therefore draw from its own source: see Loop.Stream and Loop.Apart.
package loop
