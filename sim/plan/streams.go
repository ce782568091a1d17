package plan

// Sources of randomness: the purposes for which loop.Stream makes one.
//
// Each thing that decides has a source of its own: each fault, each call of each client, each process of a member,
// each link. A source depends on nothing but the seed, the purpose and the thing's number. So a run in which one
// thing is left out is otherwise as like the run with it as can be, and a failing run can be made smaller. What is
// scheduled for later goes on to draw from the source of what scheduled it.
//
// The numbers are part of every seed's run: a new purpose comes last.
const (
	ofKnobs = iota // what the run starts with
	OfNemesis
	OfClient
	OfMember
	OfLink
	OfAmbush
	OfAdded
	ofDisks
	OfFrames
	OfNames
	OfJournals
	OfLasting
	OfWallClock
	OfLeaseAttacks
	OfReplaced
	OfStarts
	OfRotRead
	OfEmbeddedDisks
	OfEmbeddedRoom
	OfEmbeddedCall
	OfEmbeddedRot
	OfLongReads
	OfRefused
	OfMoves
	OfMonotonic
	OfSurvivors
	OfCompanions
	ofItself // a new fault: what it draws changes nothing else, so seeds without it stay the runs that they are
	ofSoleKeepers
	OfBackups
	OfSleep
	OfRemovals
	OfHands
	OfEmbeddedErrors
	OfGroups
	OfRepairs
	OfDigests
	OfArchive
)
