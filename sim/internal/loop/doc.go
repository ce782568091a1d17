// Package loop is the virtual time of a run.
//
// Whatever happens in a run is an event of its Loop: a function that is called at a moment of virtual time, all of
// them in one goroutine. The Loop also has the run's sources of randomness, which derive from the seed, and a hash
// of all that has happened (Loop.Trace). So a seed always gives the same run, and two runs with the same trace are
// the same run.
//
// This has a price. One more number drawn from a source that others use too, or one more event, makes every seed
// another run. Whatever is new therefore draws from a source of its own: see Loop.Stream and Loop.Apart.
package loop
