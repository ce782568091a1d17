package cluster

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/balsa-raft/balsa/server"
	"google.golang.org/grpc/metadata"
)

// setLevels takes in what a member says of its levels, in the headers of its status. Servers of 0.1.0
// say only their version, and other programs not even that.
func (m *memberStatus) setLevels(header metadata.MD) {
	number := func(name string) int {
		n, _ := strconv.Atoi(strings.Join(header.Get(name), ""))
		return max(n, 1)
	}
	if len(header.Get(server.MetadataVersion)) > 0 {
		m.Level, m.LevelInUse = number(server.MetadataLevel), number(server.MetadataLevelInUse)
	}
}

// levelText says why clients cannot use all features yet. It is empty if they can, or if the members run a version that
// this program knows no features of.
func levelText(all []*memberStatus) string {
	lowest, highest, inUse := 0, 0, 0
	for _, m := range all {
		if m.Level == 0 {
			continue
		}
		if lowest == 0 || m.Level < lowest {
			lowest = m.Level
		}
		highest, inUse = max(highest, m.Level), max(inUse, m.LevelInUse)
	}
	var old []string
	for _, m := range all {
		if m.Level > 0 && m.Level < highest {
			old = append(old, m.title())
		}
	}
	news := featuresBetween(1, highest)
	downgrade := slices.ContainsFunc(all, func(m *memberStatus) bool {
		return m.Status.GetDowngradeInfo().GetEnabled()
	})
	switch {
	case downgrade && news != "":
		return fmt.Sprintf("A downgrade is enabled: clients are refused %s, which 0.1.0 does not "+
			"understand. \"balsa downgrade cancel\" ends that.", news)
	case server.Brings(highest) == "": // that of 0.1.0, or one that this program does not know
		return ""
	case len(old) > 0:
		return fmt.Sprintf("There are no %s yet: %s of an older version, which does not understand them.",
			featuresBetween(lowest, highest), isOrAre(old))
	case inUse < highest:
		return fmt.Sprintf("There are no %s yet: the cluster enables them as soon as all members respond.",
			featuresBetween(inUse, highest))
	}
	return ""
}

// featuresBetween says what members of one level understand and those of another one do not.
func featuresBetween(from, to int) string {
	var all []string
	for level := from + 1; level <= to; level++ {
		if brings := server.Brings(level); brings != "" {
			all = append(all, brings)
		}
	}
	return strings.Join(all, ", ")
}

func isOrAre(names []string) string {
	if len(names) == 1 {
		return names[0] + " is"
	}
	return strings.Join(names, ", ") + " are"
}
