package condition

import "strings"

// releasedDetail is for a member that runs 0.5.0 or older, whose probes have no DetailHeader.
func releasedDetail(kind Kind, text string) Detail {
	if r, ok := refinements[kind]; ok && strings.Contains(text, r.cause.Error()+": ") {
		return Detail{Kind: r.kind}
	}
	return Detail{Kind: kind}
}

// OfDiskTrouble returns DiskStalled or "", for a member that runs 0.4.0 or older, whose report has only this text.
func OfDiskTrouble(text string) Kind {
	if strings.Contains(text, "the disk is stalled") { // as opposed to full
		return DiskStalled
	}
	return ""
}
