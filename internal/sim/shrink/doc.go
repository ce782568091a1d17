// Package shrink searches for smaller runs that fail in the same way.
//
// Search tries, in this order:
//
//  1. other seeds for ten seconds, some with three members, some for five seconds and fully simplified (tryShortSeeds)
//  2. ending the run right after the failure (shorten)
//  3. fewer kinds of faults, simpler values, fewer members
//  4. other seeds for half the time (tryFasterSeeds), and then step 3 again
//  5. no extra calls besides the clients' own, fewer clients
//  6. fewer individual faults, client turns and message faults
//
// It repeats steps 2 to 6 as long as the run gets smaller. Items are removed in halves first, then in smaller parts,
// and finally one by one (drop). This is delta debugging: Zeller and Hildebrandt, 2002.
package shrink
