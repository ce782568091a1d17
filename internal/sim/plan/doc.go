// Package plan defines what a seed determines before a simulation starts. It also has the names by which faults and
// features are disabled.
//
// Users of the simulator refer to Options and its types through the aliases in package sim.
//
// Start reading at Options, which the user sets, and at Knobs, which DrawKnobs draws for a seed. Every fault of a run,
// and every turn of a client, is a Decision with a name, such as f7 or c2.5. A set of them (Decisions) can be omitted
// from a run. That is how a failing run is shrunk.
//
// A recorded seed must keep producing the same run as long as the code under test does not change. So each kind of
// decision draws from its own random stream: see streams.go. Omitting a decision then changes only its own
// consequences, and a new feature changes no old run that does not use it.
//
// The table KindsOfFaults has each fault's name, meaning and random stream. Package internal/sim/fault implements the
// faults.
package plan
