package archive

import (
	"context"
	"slices"
	"strings"
)

// Successor returns the current history among the one whose ID starts with id and those that have replaced it, directly
// or not. With an empty id all histories are candidates.
func (a *Archive) Successor(ctx context.Context, id string) (string, error) {
	all, err := a.histories(ctx)
	if err != nil {
		return "", err
	}
	if h, err := a.pick(ctx, all, id); err != nil {
		return "", err
	} else if id == "" {
		return h.id, nil
	}
	var line []*history
	inLine := func(id string) bool { return slices.ContainsFunc(line, func(h *history) bool { return h.id == id }) }
	for n := -1; n < len(line); {
		n = len(line)
		for _, h := range all {
			// A history without an intact manifest may be a successor, so pick must report it.
			if !inLine(h.id) && (len(h.fulls) == 0 || strings.HasPrefix(h.id, strings.ToLower(id)) ||
				slices.ContainsFunc(h.newest().Replaces, inLine)) {
				line = append(line, h)
			}
		}
	}
	h, err := a.pick(ctx, line, "")
	if err != nil {
		return "", err
	}
	return h.id, nil
}
