package cluster

import (
	"fmt"
	"math"
	"strings"
	"text/tabwriter"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/diagnosis"
)

// topClientsOnce is the number of clients shown when no screen limits it.
const topClientsOnce = 10

// clients returns up to limit of the busiest clients, with their sums over all members.
func (u *usage) clients(limit int) []diagnosis.Client {
	var entries []diagnosis.Client
	for _, m := range u.members {
		for _, c := range m.response.GetClients() {
			load := diagnosis.Load{
				Requests: c.Requests, Bytes: c.Traffic, ScannedKeys: c.ScannedKeys, Refused: c.Refusals,
			}
			entries = append(entries, diagnosis.Client{
				Name: c.Name, Load: load, Memory: c.MemoryBytes, Streams: c.Streams, Prefix: c.BusiestPrefix,
			})
		}
	}
	all := diagnosis.MergeClients(entries)
	return all[:min(limit, len(all))]
}

var clientColumns = []string{"client", "req/s", "bytes/s", "scan/s", "memory", "calls", "refused/s", "busiest prefix"}

func clientCells(c diagnosis.Client) []string {
	return []string{
		printable([]byte(c.Name)), countText(c.Requests), trafficText(c.Bytes), countText(c.ScannedKeys),
		client.BytesText(c.Memory), countText(float64(c.Streams)), countText(c.Refused), escape.Line(c.Prefix),
	}
}

// clientLines returns a blank line and a table, or nothing. Its columns are as narrow as their cells, so that the
// prefix fits a terminal.
func (u *usage) clientLines(limit int) []string {
	clients := u.clients(limit)
	if len(clients) == 0 {
		return nil
	}
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 1, ' ', 0)
	fmt.Fprint(table, "\n", strings.ToUpper(strings.Join(clientColumns, "\t")))
	for _, c := range clients {
		fmt.Fprint(table, "\n", strings.Join(clientCells(c), "\t"))
	}
	table.Flush()
	return strings.Split(text.String(), "\n")
}

func printClients(p *client.Printer, clients []diagnosis.Client) {
	var rows [][]string
	for _, c := range clients {
		rows = append(rows, clientCells(c))
	}
	if len(rows) > 0 {
		p.Rows(clientColumns, rows)
	}
}

type usageClientJSON struct {
	Name     string  `json:"name"`
	Prefix   string  `json:"busiest_prefix,omitempty"`
	Requests float64 `json:"requests_per_second"`
	Traffic  float64 `json:"bytes_per_second"`
	Scanned  float64 `json:"scanned_keys_per_second"`
	Refusals float64 `json:"refusals_per_second"`
	Memory   int64   `json:"memory_bytes"`
	Calls    int64   `json:"calls"`
}

func (u *usage) clientsJSON() []usageClientJSON {
	all := []usageClientJSON{}
	for _, c := range u.clients(math.MaxInt) {
		all = append(all, usageClientJSON{
			Name: c.Name, Prefix: c.Prefix, Requests: thousandths(c.Requests), Traffic: thousandths(c.Bytes),
			Scanned: thousandths(c.ScannedKeys), Refusals: thousandths(c.Refused), Memory: c.Memory, Calls: c.Streams,
		})
	}
	return all
}
