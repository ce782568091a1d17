package client

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/balsa-raft/balsa/internal/base/escape"
)

// Printer writes responses in one of the output formats. simple, json and fields are etcdctl's.
//
// Its methods escape names: see package escape. Only KeyValues writes bytes as they are.
type Printer struct {
	W      io.Writer
	Format string
	// Hex prints keys and values as \x.., and IDs in hexadecimal where etcdctl prints decimals.
	Hex       bool
	KeysOnly  bool
	ValueOnly bool
	CountOnly bool
	// AsTool selects the output of etcd's tools where that of balsa differs.
	AsTool bool
	// isRaw turns off escaping in lines of text. A script for etcdctl expects a name there byte for byte.
	isRaw  bool
	encode func(any) ([]byte, error) // see cli.App.Encode
}

// bufferBytes is the usual capacity of a pipe.
const bufferBytes = 64 << 10

// Buffered returns a copy of p that holds its output until flush. Without it, each line costs a system call.
func (p *Printer) Buffered() (_ *Printer, flush func()) {
	w := bufio.NewWriterSize(p.W, bufferBytes)
	buffered := *p
	buffered.W = w
	return &buffered, func() { _ = w.Flush() } // as with unbuffered lines, a failed write does not fail the command
}

func (p *Printer) JSON(v any) error {
	if p.encode != nil {
		b, err := p.encode(v)
		if err == nil {
			_, err = p.W.Write(b)
		}
		return err
	}
	if p.Hex {
		v = withHexIDs(v)
	}
	b, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("cannot encode the response as JSON: %w", err)
	}
	_, err = p.W.Write(append(b, '\n'))
	return err
}

func (p *Printer) Put(r *pb.PutResponse) error {
	switch p.Format {
	case "json":
		return p.JSON(r)
	case "fields":
		p.putFields(r)
		return nil
	case "table":
		p.Table([]string{"revision"}, [][]string{{Itoa(r.GetHeader().GetRevision())}})
		p.prevTable(PrevOf(r.PrevKv))
		return nil
	}
	fmt.Fprintln(p.W, "OK")
	p.KeyValues(PrevOf(r.PrevKv))
	return nil
}

func PrevOf(kv *mvccpb.KeyValue) []*mvccpb.KeyValue {
	if kv == nil {
		return nil
	}
	return []*mvccpb.KeyValue{kv}
}

func (p *Printer) Get(r *pb.RangeResponse) error {
	if p.Format == "json" {
		return p.JSON(r)
	}
	p, flush := p.Buffered()
	defer flush()
	switch {
	case p.Format == "fields":
		p.getFields(r)
	case p.CountOnly && p.Format == "table":
		p.Table([]string{"count"}, [][]string{{Itoa(r.Count)}})
	case p.CountOnly:
		fmt.Fprintln(p.W, r.Count)
	case p.Format == "table":
		p.keyValueTable(r.Kvs)
	default:
		p.KeyValues(r.Kvs)
	}
	return nil
}

func (p *Printer) Del(r *pb.DeleteRangeResponse) error {
	if p.Format == "json" {
		return p.JSON(r)
	}
	p, flush := p.Buffered()
	defer flush()
	switch p.Format {
	case "fields":
		p.delFields(r)
		return nil
	case "table":
		p.Table([]string{"deleted", "revision"}, [][]string{{Itoa(r.Deleted), Itoa(r.GetHeader().GetRevision())}})
		p.prevTable(r.PrevKvs)
		return nil
	}
	fmt.Fprintln(p.W, r.Deleted)
	p.KeyValues(r.PrevKvs)
	return nil
}

func (p *Printer) Txn(r *pb.TxnResponse) error {
	switch p.Format {
	case "json":
		return p.JSON(txnJSON(r, !p.AsTool))
	case "fields":
		p.txnFields(r)
		return nil
	}
	outcome := "FAILURE"
	if r.Succeeded {
		outcome = "SUCCESS"
	}
	fmt.Fprintln(p.W, outcome)
	for _, op := range r.Responses {
		fmt.Fprintln(p.W)
		var err error
		switch op := op.Response.(type) {
		case *pb.ResponseOp_ResponseRange:
			err = p.Get(op.ResponseRange)
		case *pb.ResponseOp_ResponsePut:
			err = p.Put(op.ResponsePut)
		case *pb.ResponseOp_ResponseDeleteRange:
			err = p.Del(op.ResponseDeleteRange)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// KeyValues writes each key and each value on a line of its own. The bytes are written as they are, unless --hex
// is given.
func (p *Printer) KeyValues(kvs []*mvccpb.KeyValue) {
	w := bufio.NewWriter(p.W)
	defer w.Flush()
	for _, kv := range kvs {
		if !p.ValueOnly {
			p.bytesLine(w, kv.Key)
		}
		if !p.KeysOnly || p.AsTool {
			p.bytesLine(w, kv.Value)
		}
	}
}

func (p *Printer) bytesLine(w *bufio.Writer, b []byte) {
	if p.Hex {
		b = appendHexEscapes(w.AvailableBuffer(), b)
	}
	w.Write(b)
	w.WriteByte('\n')
}

// appendHexEscapes appends each byte of b as \x and two digits.
func appendHexEscapes(to, b []byte) []byte {
	const digits = "0123456789abcdef"
	to = slices.Grow(to, len(`\x00`)*len(b))
	for _, c := range b {
		to = append(to, '\\', 'x', digits[c>>4], digits[c&0xf])
	}
	return to
}

func (p *Printer) keyValueTable(kvs []*mvccpb.KeyValue) {
	var rows [][]string
	for _, kv := range kvs {
		rows = append(rows, []string{string(kv.Key), string(kv.Value), Itoa(kv.CreateRevision),
			Itoa(kv.ModRevision), Itoa(kv.Version), strconv.FormatInt(kv.Lease, 16)})
	}
	p.Table([]string{"key", "value", "created", "modified", "version", "lease"}, rows)
}

func (p *Printer) prevTable(kvs []*mvccpb.KeyValue) {
	if len(kvs) > 0 {
		p.keyValueTable(kvs)
	}
}

func Itoa(n int64) string { return strconv.FormatInt(n, 10) }

// Linef writes one line. A name among args cannot start another line, or control the terminal.
func (p *Printer) Linef(format string, args ...any) {
	line := fmt.Sprintf(format, args...)
	if !p.isRaw {
		// Terminals ignore a zero byte, and every permission for all keys has one.
		parts := strings.Split(line, "\x00")
		for i, part := range parts {
			parts[i] = escape.Line(part)
		}
		line = strings.Join(parts, "\x00")
	}
	fmt.Fprintln(p.W, line)
}

// escapeCells leaves its argument unchanged.
func escapeCells(rows [][]string) [][]string {
	escaped := make([][]string, len(rows))
	for i, row := range rows {
		escaped[i] = make([]string, len(row))
		for j, cell := range row {
			escaped[i][j] = escape.Cell(cell)
		}
	}
	return escaped
}

// Table writes rows in a frame.
func (p *Printer) Table(head []string, rows [][]string) {
	rows = escapeCells(rows)
	widths := make([]int, len(head))
	for i, h := range head {
		widths[i] = utf8.RuneCountInString(h)
	}
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], utf8.RuneCountInString(cell))
		}
	}
	if p.AsTool {
		p.boxTable(widths, head, rows)
		return
	}
	var rule strings.Builder
	for _, w := range widths {
		rule.WriteString("+" + strings.Repeat("-", w+2))
	}
	rule.WriteString("+\n")
	line := func(cells []string) {
		for i, cell := range cells {
			fmt.Fprintf(p.W, "| %s%s ", cell, strings.Repeat(" ", widths[i]-utf8.RuneCountInString(cell)))
		}
		fmt.Fprintln(p.W, "|")
	}
	var upper []string
	for _, h := range head {
		upper = append(upper, strings.ToUpper(h))
	}
	io.WriteString(p.W, rule.String())
	line(upper)
	io.WriteString(p.W, rule.String())
	for _, row := range rows {
		line(row)
	}
	if len(rows) > 0 {
		io.WriteString(p.W, rule.String())
	}
}

// Rows writes rows as a framed table or as comma-separated lines, depending on the format.
func (p *Printer) Rows(head []string, rows [][]string) {
	if p.Format == "table" {
		p.Table(head, rows)
		return
	}
	for _, row := range rows {
		p.Linef("%s", strings.Join(row, ", "))
	}
}

// Response is any response of etcd's API.
type Response interface{ GetHeader() *pb.ResponseHeader }

// Changed prints the response to a change. The formats for people have only the text done.
func (p *Printer) Changed(r Response, done string) error {
	switch p.Format {
	case "json":
		return p.JSON(r)
	case "fields":
		p.HeaderFields(r.GetHeader())
	default:
		p.Linef("%s", done)
	}
	return nil
}
