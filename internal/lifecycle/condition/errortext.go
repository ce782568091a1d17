package condition

import "strings"

// releasedDetail is for a member that runs 0.5.0 or older, whose probes have no DetailHeader.
func releasedDetail(kind Kind, text string) Detail {
	if r, ok := refinements[kind]; ok && strings.Contains(text, r.cause.Error()+": ") {
		return Detail{Kind: r.kind}
	}
	return Detail{Kind: kind}
}
