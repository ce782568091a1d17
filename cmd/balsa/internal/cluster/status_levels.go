package cluster

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/balsa-raft/balsa/internal/server/api/etcdapi"
	"google.golang.org/grpc/metadata"
)

// setLevels reads a member's feature levels from the headers of its status response. 0.1.0 sends only its version, and
// etcd not even that.
func (m *memberStatus) setLevels(header metadata.MD) {
	number := func(name string) int {
		n, _ := strconv.Atoi(strings.Join(header.Get(name), ""))
		return max(n, 1)
	}
	if len(header.Get(etcdapi.MetadataVersion)) > 0 {
		m.Level, m.LevelInUse = number(etcdapi.MetadataLevel), number(etcdapi.MetadataLevelInUse)
	}
}

// levelText explains why some features are not available yet. It is empty if all are, or if this binary does not know
// the members' feature level.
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
	features := featuresBetween(1, highest)
	downgrade := slices.ContainsFunc(all, func(m *memberStatus) bool {
		return m.Status.GetDowngradeInfo().GetEnabled()
	})
	switch {
	case downgrade && features != "":
		return fmt.Sprintf(`A downgrade is enabled, which disables the features that 0.1.0 lacks: %s. "balsa `+
			`downgrade cancel" ends it.`, features)
	case etcdapi.Brings(highest) == "": // the level of 0.1.0, or one that this binary does not know
		return ""
	case len(old) > 0:
		return fmt.Sprintf("Not available yet: %s. %s running an older version.",
			featuresBetween(lowest, highest), isOrAre(old))
	case inUse < highest:
		return fmt.Sprintf("Not available yet: %s. The cluster enables them as soon as all members respond.",
			featuresBetween(inUse, highest))
	}
	return ""
}

// featuresBetween lists the features that were added after level from, up to level to.
func featuresBetween(from, to int) string {
	var all []string
	for level := from + 1; level <= to; level++ {
		if brings := etcdapi.Brings(level); brings != "" {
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
