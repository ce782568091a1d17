package plan

// Random streams: the purposes for which loop.Stream creates one.
//
// Everything that makes decisions has its own stream: each fault, each call of each client, each process of a member,
// each link. A stream depends only on the seed, the purpose and a number. So omitting one thing changes the rest of a
// run as little as possible, which lets a failing run be shrunk. A scheduled event keeps drawing from the stream of
// whatever scheduled it.
//
// Every seed's run depends on these numbers: add a new purpose at the end.
const (
	ofKnobs = iota // the run's initial parameters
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
	OfEmbeddedSpace
	OfEmbeddedCall
	OfEmbeddedRot
	OfLongReads
	OfRejected
	OfMoves
	OfMonotonic
	OfSurvivors
	OfCompanions
	ofItself // for new faults: their draws affect nothing else, so seeds without them keep their runs
	ofKeepsAlone
	OfBackups
	OfQuiescence
	OfRemovals
	OfHands
	OfEmbeddedErrors
	OfGroups
	OfRepairs
	OfDigests
	OfArchive
	ofReplicas
	OfResults
	OfRetries
)
