package kube

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
)

const (
	// Prefix is the start of all keys.
	Prefix     = "/registry/"
	Namespaces = 50
	EventBytes = 600

	podsPrefix, nodeLeasesPrefix = Prefix + "pods/", Prefix + "leases/"

	podBytesMin, podBytesMax      = 2 << 10, 20 << 10
	LargePodBytes, nodeLeaseBytes = 20_000, 500
)

// The kinds of objects.
var (
	Pods       = Kind{"pods", podsPrefix, podKey, podBytes}
	LargePods  = Kind{"pods", podsPrefix, podKey, func(int) int { return LargePodBytes }}
	NodeLeases = Kind{"leases", nodeLeasesPrefix, nodeLeaseKey, func(int) int { return nodeLeaseBytes }}
)

func nodeLeaseKey(node int) []byte {
	return fmt.Appendf(nil, "%skube-node-lease/node-%08d", nodeLeasesPrefix, node)
}

func podKey(object int) []byte {
	return fmt.Appendf(nil, "%spod-%08d", NamespacePrefix(object%Namespaces), object)
}

// NamespacePrefix returns the prefix of the pods in a namespace.
func NamespacePrefix(n int) string { return fmt.Sprintf("%snamespace-%02d/", podsPrefix, n) }

// podBytes spreads the sizes evenly on a logarithmic scale, so that small objects are more common than large ones.
func podBytes(object int) int {
	_, share := math.Modf(float64(object) * math.Phi)
	return int(podBytesMin * math.Pow(podBytesMax/podBytesMin, share))
}

// Value returns text that compresses as an object does.
func Value(size int) []byte {
	all := objectText()
	at := rand.IntN(len(all) - size)
	return all[at : at+size]
}

// objectText is the source of object values: recurring field names, and some random identifiers. Deflate shrinks an
// object to about a quarter. Zeros would favor a store that compresses, and random bytes would penalize it.
var objectText = sync.OnceValue(func() (b []byte) {
	fields := strings.Fields(`metadata labels annotations ownerReferences containers image imagePullPolicy resources
		limits requests volumeMounts mountPath env ports containerPort protocol readinessProbe securityContext
		terminationMessagePath tolerations conditions lastTransitionTime containerStatuses app.kubernetes.io/name`)
	random := rand.New(rand.NewPCG(1, 2))
	for len(b) < 8<<20 {
		i := random.IntN(len(fields) - 2)
		b = fmt.Appendf(b, `"f:%s":{".":{},"f:%s":{},"f:%s":{}},`, fields[i], fields[i+1], fields[i+2])
		if random.IntN(5) > 0 {
			b = fmt.Appendf(b, `"uid":"%016x%016x",`, random.Uint64(), random.Uint64())
		}
	}
	return b
})

// PartlyRandomText returns a Resource.Text with a percentage of it replaced by random bytes.
func PartlyRandomText(percent int) []byte {
	text, random := slices.Clone(objectText()), rand.NewChaCha8([32]byte{})
	for chunk := range slices.Chunk(text, nodeLeaseBytes) {
		random.Read(chunk[:len(chunk)*percent/100])
	}
	return text
}
