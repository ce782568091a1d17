package cluster

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/usagepb"
)

// topRow is a table row: a prefix and the usage of its keys.
type topRow struct {
	*usagepb.Prefix
	parent   *topRow // nil for the root
	level    int
	children []*topRow
}

// value returns the figure by which a row is sorted.
func (r *topRow) value(sort string) float64 {
	switch sort {
	case "keys":
		return float64(r.Keys)
	case "reads":
		return r.Reads
	case "writes":
		return r.Writes
	case "traffic":
		return r.Traffic
	case "scans":
		return r.ScannedKeys
	}
	return float64(r.Bytes)
}

// merged sums the responses of all members by prefix.
func (u *usage) merged() map[string]*topRow {
	all := map[string]*topRow{string(u.request.Prefix): {Prefix: &usagepb.Prefix{Prefix: u.request.Prefix}}}
	add := func(prefixes []*usagepb.Prefix) {
		for _, p := range prefixes {
			r := all[string(p.Prefix)]
			if r == nil {
				r = &topRow{Prefix: &usagepb.Prefix{Prefix: p.Prefix, Key: p.Key}}
				all[string(p.Prefix)] = r
			}
			r.Keys, r.Bytes, r.OldBytes = r.Keys+p.Keys, r.Bytes+p.Bytes, r.OldBytes+p.OldBytes
			r.Reads, r.Writes = r.Reads+p.Reads, r.Writes+p.Writes
			r.Traffic += p.Traffic
			r.ScannedKeys += p.ScannedKeys
		}
	}
	add(u.space.GetPrefixes())
	for _, m := range u.members {
		add(m.response.GetPrefixes())
	}
	return all
}

// topShareMin is the minimum share of the total for a prefix to get a row.
const topShareMin = 0.005

// topKeyMin is the minimum share of the parent row for a single key to get a row.
const topKeyMin = 0.05

// rows returns the root and the heaviest prefixes in tree order, up to limit rows. Siblings are ordered by the column
// sort.
func (u *usage) rows(sort string, limit int) []*topRow {
	all := u.merged()
	root := all[string(u.request.Prefix)]
	u.nest(all, root)
	delete(all, string(u.request.Prefix))
	choose(root, heaviest(all, root, sort), sort, limit-1)
	return root.inOrder(sort, 0)
}

// share returns the row's largest fraction of the root's value in any column. The sort column has twice the weight of
// the others.
func (r *topRow) share(root *topRow, sort string) (largest float64) {
	for _, names := range topSorts {
		s := r.value(names[0]) / max(root.value(names[0]), 1e-9)
		if names[0] != sort {
			s /= 2
		}
		largest = max(largest, s)
	}
	return largest
}

// heaviest returns the prefixes in descending order of share. On a tie the shorter prefix comes first, so that a row is
// never chosen without its ancestors.
func heaviest(all map[string]*topRow, root *topRow, sort string) []*topRow {
	return slices.SortedFunc(maps.Values(all), func(a, b *topRow) int {
		return cmp.Or(
			cmp.Compare(b.share(root, sort), a.share(root, sort)),
			cmp.Compare(len(a.Prefix.Prefix), len(b.Prefix.Prefix)),
			bytes.Compare(a.Prefix.Prefix, b.Prefix.Prefix))
	})
}

// choose selects up to limit candidates as rows, and links each to its parent row.
func choose(root *topRow, candidates []*topRow, sort string, limit int) {
	for _, r := range candidates {
		if limit <= 0 || r.share(root, sort) < topShareMin {
			return
		}
		switch {
		case r.Key && !r.isSignificant():
		case r.parent != root && r.parent.hasSameUsage(r):
			r.replaceParent(candidates)
		default:
			r.parent.children = append(r.parent.children, r)
			limit--
		}
	}
}

// replaceParent collapses r into its parent's row, when r accounts for all of the parent's usage. The children of r
// become children of that row.
func (r *topRow) replaceParent(all []*topRow) {
	r.parent.Prefix, r.parent.children = r.Prefix, nil
	for _, row := range all {
		if row.parent == r {
			row.parent = r.parent
		}
	}
}

// inOrder returns r and its descendants in preorder.
func (r *topRow) inOrder(sort string, level int) []*topRow {
	r.level = level
	slices.SortStableFunc(r.children, func(a, b *topRow) int {
		return cmp.Or(cmp.Compare(b.value(sort), a.value(sort)), bytes.Compare(a.Prefix.Prefix, b.Prefix.Prefix))
	})
	rows := []*topRow{r}
	for _, child := range r.children {
		rows = append(rows, child.inOrder(sort, level+1)...)
	}
	return rows
}

// isSignificant reports whether a key has a significant share of its parent row in any column. If the usage is spread
// evenly over many keys, none of them gets a row.
func (r *topRow) isSignificant() bool {
	return slices.ContainsFunc(topSorts, func(names []string) bool {
		own := r.value(names[0])
		return own > 0 && own >= topKeyMin*r.parent.value(names[0])
	})
}

// hasSameUsage reports whether a single child accounts for all of r's usage.
func (r *topRow) hasSameUsage(child *topRow) bool {
	differs := func(names []string) bool { return r.value(names[0]) != child.value(names[0]) }
	return !slices.ContainsFunc(topSorts, differs)
}

// nest sets the parent of each row.
func (u *usage) nest(all map[string]*topRow, root *topRow) {
	open := []*topRow{root}
	for _, prefix := range slices.Sorted(maps.Keys(all)) {
		r := all[prefix]
		if r == root {
			continue
		}
		for len(open) > 1 && !u.contains(open[len(open)-1], prefix) {
			open = open[:len(open)-1]
		}
		r.parent = open[len(open)-1]
		open = append(open, r)
	}
}

// contains reports whether a prefix belongs under row r. If r does not end in the separator, it is a word: it then
// contains only keys without a separator, except those that start with a longer word.
func (u *usage) contains(r *topRow, prefix string) bool {
	own := string(r.Prefix.Prefix)
	if !strings.HasPrefix(prefix, own) || r.Key {
		return false
	}
	if strings.HasSuffix(own, u.request.Separator) {
		return true
	}
	last, next := own[len(own)-1], prefix[len(own)]
	isLetter := last|0x20 >= 'a' && last|0x20 <= 'z' || last >= 0x80
	return !strings.Contains(prefix[len(u.request.Prefix):], u.request.Separator) &&
		(!isLetter || next >= '0' && next <= '9')
}

// label returns the prefix as the table shows it, without the parent's prefix.
func (r *topRow) label() string {
	if r.parent == nil {
		if len(r.Prefix.Prefix) == 0 {
			return "all keys"
		}
		return printable(r.Prefix.Prefix)
	}
	return strings.Repeat("  ", r.level) + printable(r.Prefix.Prefix[len(r.parent.Prefix.Prefix):])
}

// printable returns a key with its control characters escaped.
func printable(key []byte) string {
	quoted := strconv.Quote(string(key)) // servers write the keys of slow requests in the same way
	return quoted[1 : len(quoted)-1]
}

// lines returns the whole text, with each line cut to the width columns.
func (u *usage) lines(sort string, columns, rows int) []string {
	lines := slices.Concat(u.prefixLines(sort, rows), u.clientLines(topClientsOnce), u.slowLines())
	cutAll(lines, columns)
	return lines
}

func (u *usage) prefixLines(sort string, rows int) []string {
	const format = "%8s %7s %4s %7s %8s %7s %7s  %s"
	lines := []string{fmt.Sprintf(format, "KEYS", "SIZE", "OLD", "READS/S", "WRITES/S", "BYTES/S", "SCAN/S", "PREFIX")}
	for _, r := range u.rows(sort, rows) {
		// These stay empty for a row that is listed for its requests and uses almost no space.
		keys, size, old := "", "", ""
		switch {
		case u.space == nil:
			keys, size = "...", "..."
		case r.Bytes > 0 || r.parent == nil:
			keys, size = countText(float64(r.Keys)), client.BytesText(r.Bytes)
			if r.Bytes > 0 {
				old = fmt.Sprintf("%d%%", r.OldBytes*100/r.Bytes)
			}
		}
		lines = append(lines, fmt.Sprintf(format, keys, size, old, countText(r.Reads), countText(r.Writes),
			trafficText(r.Traffic), countText(r.ScannedKeys), r.label()))
	}
	return lines
}

func (u *usage) slowLines() []string {
	slow := u.slowest(topSlowMax)
	if len(slow) == 0 {
		return nil
	}
	lines := []string{"", "Slowest requests in the last five minutes:"}
	for _, s := range slow {
		lines = append(lines, s.text())
	}
	return lines
}

func trafficText(bytesPerSecond float64) string {
	if bytesPerSecond < 1 {
		return "0"
	}
	return client.BytesText(int64(bytesPerSecond))
}

// cutAll makes each line take one row of the terminal.
func cutAll(lines []string, columns int) {
	for i, line := range lines {
		lines[i] = cut(escape.Line(line), columns)
	}
}

// countText returns a number in at most seven columns.
func countText(n float64) string {
	switch {
	case n == 0:
		return "0"
	case n < 9.95:
		return strings.TrimSuffix(strconv.FormatFloat(n, 'f', 1, 64), ".0")
	case n < 1e7:
		return strconv.FormatFloat(n, 'f', 0, 64)
	case n < 1e9:
		return strconv.FormatFloat(n/1e6, 'f', 1, 64) + "M"
	}
	return strconv.FormatFloat(n/1e9, 'f', 1, 64) + "G"
}

// cut shortens a line that is too long.
func cut(line string, columns int) string {
	if utf8.RuneCountInString(line) <= columns {
		return line
	}
	runes := []rune(line)
	return string(runes[:max(0, columns-1)]) + "…"
}

// topSlowMax is how many slow requests are shown.
const topSlowMax = 5

// slowRequest is a slow request and the member that served it.
type slowRequest struct {
	*usagepb.SlowRequest
	member string
}

// slowest returns the slowest requests across all members whose key has the requested prefix.
func (u *usage) slowest(limit int) (all []slowRequest) {
	prefix := printable(u.request.Prefix)
	for _, m := range u.members {
		for _, s := range m.response.GetSlow() {
			if strings.HasPrefix(s.Key, prefix) {
				all = append(all, slowRequest{s, m.name})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b slowRequest) int { return cmp.Compare(b.TookMs, a.TookMs) })
	return all[:min(limit, len(all))]
}

func (s slowRequest) text() string {
	took := time.Duration(s.TookMs) * time.Millisecond
	// The client comes first because it matters most, and long lines are truncated.
	text := fmt.Sprintf("%8s %s %s to %s: %s %s",
		took, time.UnixMilli(s.EndedUnixMs).Format(time.TimeOnly), s.Client, s.member, s.Method, s.Key)
	if s.End != "" {
		text += " to " + s.End
	}
	if s.WaitedFor != "" {
		text += ", waited for " + s.WaitedFor
	}
	return text
}

// printUsage writes the rows as a table, with complete prefixes.
func printUsage(p *client.Printer, rows []*topRow) {
	var all [][]string
	for _, r := range rows {
		row := []string{printable(r.Prefix.Prefix), "", "", "", countText(r.Reads), countText(r.Writes)}
		// A row without bytes is listed for its requests, and uses almost no space.
		if r.Bytes > 0 {
			row[1], row[2], row[3] = client.Itoa(r.Keys), client.BytesText(r.Bytes), client.BytesText(r.OldBytes)
		}
		if p.Format == "table" { // scripts read the fields of the format "simple" by position
			row = append(row, trafficText(r.Traffic), countText(r.ScannedKeys))
		}
		all = append(all, row)
	}
	p.Rows([]string{"prefix", "keys", "size", "old", "reads/s", "writes/s", "bytes/s", "scan/s"}, all)
}

// The JSON of "balsa top" has types of its own, because programs rely on its names.
type (
	UsageJSON struct {
		Prefix   string            `json:"prefix"`
		Age      float64           `json:"counted_seconds_ago"`
		Prefixes []usagePrefixJSON `json:"prefixes"`
		Members  []usageMemberJSON `json:"members"`
		Slow     []usageSlowJSON   `json:"slow_requests"`
		Clients  []usageClientJSON `json:"clients"`
	}
	usagePrefixJSON struct {
		Prefix  string  `json:"prefix"`
		Raw     []byte  `json:"prefix_base64,omitempty"` // if the prefix is not valid text
		IsKey   bool    `json:"is_key,omitempty"`
		Keys    int64   `json:"keys"`
		Bytes   int64   `json:"bytes"`
		Old     int64   `json:"old_bytes"`
		Reads   float64 `json:"reads_per_second"`
		Writes  float64 `json:"writes_per_second"`
		Traffic float64 `json:"bytes_per_second"`
		Scanned float64 `json:"scanned_keys_per_second"`
	}
	usageMemberJSON struct {
		Name     string `json:"name"`
		Endpoint string `json:"endpoint"`
		Error    string `json:"error,omitempty"`
	}
	usageSlowJSON struct {
		Ended     time.Time `json:"ended"`
		Seconds   float64   `json:"seconds"`
		Member    string    `json:"member"`
		Client    string    `json:"client"`
		Method    string    `json:"method"`
		Key       string    `json:"key,omitempty"`
		End       string    `json:"end,omitempty"`
		Keys      int64     `json:"keys"`
		WaitedFor string    `json:"waited_for,omitempty"`
	}
)

func thousandths(n float64) float64 { return math.Round(n*1000) / 1000 }

// json returns all prefixes, unfiltered.
func (u *usage) json() UsageJSON {
	out := UsageJSON{Prefix: string(u.request.Prefix), Age: float64(u.space.GetAgeMs()) / 1000,
		Slow: []usageSlowJSON{}, Clients: u.clientsJSON()}
	all := u.merged()
	for _, prefix := range slices.Sorted(maps.Keys(all)) {
		r := all[prefix]
		p := usagePrefixJSON{prefix, nil, r.Key, r.Keys, r.Bytes, r.OldBytes, thousandths(r.Reads),
			thousandths(r.Writes), thousandths(r.Traffic), thousandths(r.ScannedKeys)}
		if !utf8.ValidString(prefix) {
			p.Raw = r.Prefix.Prefix
		}
		out.Prefixes = append(out.Prefixes, p)
	}
	for _, m := range u.members {
		out.Members = append(out.Members, usageMemberJSON{m.name, m.endpoint, m.err})
	}
	for _, s := range u.slowest(1 << 20) {
		out.Slow = append(out.Slow, usageSlowJSON{time.UnixMilli(s.EndedUnixMs).UTC(), float64(s.TookMs) / 1000,
			s.member, s.Client, s.Method, s.Key, s.End, s.Keys, s.WaitedFor})
	}
	return out
}
