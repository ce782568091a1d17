// Package plan defines what a seed determines before a simulation starts, and the names by which faults and features
// are disabled. This is an advanced package: package sim re-exports what most tests need.
//
// Users of the simulator name these types by package sim, which has aliases of them.
//
// Begin to read at Options, which a user sets, and at Knobs, which DrawKnobs draws for a seed. Everything that
// goes wrong in a run, and every turn of a client, is a Decision with a name, such as f7 or c2.5. A set of them
// (Decisions) can be left out of a run. That is how a failing run is made smaller.
//
// A seed that is written down must stay the run that it is, as long as the code that it runs does not change. So
// whatever decides something draws from a source of randomness of its own: see streams.go. What is left out then
// changes nothing but its own consequences, and what is new changes no old run that does not have it.
//
// A fault's name, meaning and source stand in the table KindsOfFaults. What it does stands in package
// sim/internal/fault.
package plan
