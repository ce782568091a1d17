package lineage

import (
	"crypto/sha256"
	"encoding/binary"
)

// The ID of a recovered cluster is derived from the ID of the cluster that it replaces (ADR 29). So when a member of
// the old cluster meets any member of the new one, the cluster ID alone shows that it must stop. A derived ID has these
// fields, from the highest bit:
//
//	0xba 8 | hash of the first cluster's ID 32 | generation 4 | nonce 20
//
// The successor of a drill must be a drill too. So its ID starts with recoveredDrillMarker, and has 8 bits of the hash.
const (
	marker         = 0xba
	nonceBits      = 20
	generationBits = 4
	lastGeneration = 1<<generationBits - 1
)

// next returns the ID of a successor, without its nonce.
func next(cluster uint64) uint64 {
	if high := cluster >> nonceBits; isRecovered(cluster) && high&lastGeneration < lastGeneration {
		return high + 1
	}
	sum := sha256.Sum256(binary.LittleEndian.AppendUint64(nil, cluster))
	if IsDrill(cluster) {
		return (recoveredDrillMarker<<8 | uint64(sum[0])) << generationBits
	}
	return (marker<<32 | uint64(binary.LittleEndian.Uint32(sum[:]))) << generationBits
}

func isRecovered(cluster uint64) bool {
	return cluster>>56 == marker || cluster>>32 == recoveredDrillMarker
}

// RecoveredID returns an ID for the cluster that replaces another. The nonce distinguishes two recoveries of it.
func RecoveredID(cluster, nonce uint64) uint64 {
	return next(cluster)<<nonceBits | nonce&(1<<nonceBits-1)
}

// IsRecoveredFrom reports whether the cluster newer was recovered from older, in one or more steps. It is false
// if an ID is zero, which means unknown.
func IsRecoveredFrom(newer, older uint64) bool {
	first, high := next(older), newer>>nonceBits
	return older != 0 && high>>generationBits == first>>generationBits && high >= first
}

// drillMarker is the upper half of the ID of a cluster that was restored for a drill.
const drillMarker = 0xd7111d71

// recoveredDrillMarker is the upper half of the ID of a cluster that was recovered from a drill.
const recoveredDrillMarker = 0xd7111d73

// Drill returns the ID of a cluster that is restored for a drill. The ID also keeps members that join later from
// uploading.
func Drill(cluster uint64) uint64 { return drillMarker<<32 | uint64(uint32(cluster)) }

// IsDrill reports whether an ID is a result of Drill or of Rehearsal, or was recovered from one.
func IsDrill(cluster uint64) bool {
	return cluster>>32 == drillMarker || cluster>>32 == recoveredDrillMarker || IsRehearsal(cluster)
}

// rehearsalMarker is the upper half of the ID of a cluster that rehearses a takeover.
const rehearsalMarker = 0xd7111d72

// Rehearsal returns an ID for a cluster that rehearses a takeover. It is no successor's, so it fences nobody.
func Rehearsal(nonce uint64) uint64 { return rehearsalMarker<<32 | uint64(uint32(nonce)) }

// IsRehearsal reports whether an ID is a result of Rehearsal.
func IsRehearsal(cluster uint64) bool { return cluster>>32 == rehearsalMarker }
