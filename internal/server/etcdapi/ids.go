package etcdapi

import (
	"crypto/sha1"
	"encoding/binary"
	"slices"
	"strconv"
	"strings"
	"time"
)

// MemberID derives a member ID from the peer URLs and the cluster token, as etcd does.
func MemberID(peerURLs []string, token string) uint64 {
	sorted := slices.Sorted(slices.Values(peerURLs))
	sum := sha1.Sum([]byte(strings.Join(sorted, "") + token))
	return binary.BigEndian.Uint64(sum[:])
}

// NewMemberID derives the ID of an added member from its peer URLs and the time. etcd uses seconds. That would give a
// server that is removed and added again within a second its old ID, which no other data directory may ever have.
func NewMemberID(peerURLs []string, now time.Time) uint64 {
	return MemberID(peerURLs, strconv.FormatInt(now.UnixNano(), 10))
}

// ClusterID derives the cluster ID from the IDs of the initial members, as etcd does.
func ClusterID(memberIDs []uint64) uint64 {
	var b []byte
	for _, id := range slices.Sorted(slices.Values(memberIDs)) {
		b = binary.BigEndian.AppendUint64(b, id)
	}
	sum := sha1.Sum(b)
	return binary.BigEndian.Uint64(sum[:])
}

// HexID formats a member or cluster ID as etcd's tools do.
func HexID(id uint64) string { return strconv.FormatUint(id, 16) }
