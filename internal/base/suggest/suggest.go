// Package suggest adds advice to errors: the name that was probably meant, or the remedy for a system error.
package suggest

import "fmt"

// DidYouMean suggests the known name that is closest to the given one, with prefix before it. It returns "" if none is
// close.
func DidYouMean(given string, known []string, prefix string) string {
	best := Nearest(given, known, len(given)/3+1)
	if best == "" {
		return ""
	}
	return fmt.Sprintf(" (did you mean %s%s?)", prefix, best)
}

// Nearest returns the known name with the least edit distance from the given one, or "" if that exceeds distanceMax.
func Nearest(given string, known []string, distanceMax int) (best string) {
	for _, name := range known {
		if len(given)-len(name) > distanceMax { // a very long name would take seconds
			continue
		}
		if d := editDistance(given, name); d <= distanceMax {
			best, distanceMax = name, d-1
		}
	}
	return best
}

// editDistance returns the number of insertions, deletions, substitutions and adjacent transpositions that turn a into
// b.
func editDistance(a, b string) int {
	rows := make([][]int, len(a)+1)
	for i := range rows {
		rows[i] = make([]int, len(b)+1)
		rows[i][0] = i
	}
	for j := range rows[0] {
		rows[0][j] = j
	}
	for i := 1; i <= len(a); i++ {
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			rows[i][j] = min(rows[i-1][j]+1, rows[i][j-1]+1, rows[i-1][j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				rows[i][j] = min(rows[i][j], rows[i-2][j-2]+1)
			}
		}
	}
	return rows[len(a)][len(b)]
}
