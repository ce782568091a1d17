package client

import (
	"fmt"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestPrinterEscapes(t *testing.T) {
	const name = "x\x1b[2J\nFORGED"
	head := []string{"name"}
	for kind, write := range map[string]func(*Printer, [][]string){
		"table":     func(p *Printer, rows [][]string) { p.Table(head, rows) },
		"columns":   func(p *Printer, rows [][]string) { p.Columns(head, rows) },
		"rows":      func(p *Printer, rows [][]string) { p.Rows(head, rows) },
		"paragraph": func(p *Printer, _ [][]string) { p.Paragraph("", name) },
		"field":     func(p *Printer, _ [][]string) { p.Field("Errors", []string{name}) },
		"change":    func(p *Printer, _ [][]string) { p.Changed(nil, name) },
	} {
		for _, asTool := range []bool{false, true} {
			var out strings.Builder
			rows := [][]string{{name}}
			write(&Printer{W: &out, AsTool: asTool}, rows)
			if !strings.Contains(out.String(), `x\x1b[2J\nFORGED`) || rows[0][0] != name {
				t.Errorf("%s: wrote %q, and left %q", kind, &out, rows)
			}
		}
	}
}

func TestServerErrorIsOneLine(t *testing.T) {
	if got := CallError(status.Error(codes.Unknown, "x\nFORGED"), true).Error(); got != `x\nFORGED` {
		t.Errorf("got %q", got)
	}
}

func TestHexHasEveryByte(t *testing.T) {
	kv, want := &mvccpb.KeyValue{Key: []byte("k")}, `\x6b`+"\n"
	for i := range bufferBytes / 3 { // its text exceeds the buffer
		kv.Value = append(kv.Value, byte(i))
	}
	var out, value strings.Builder
	for _, c := range kv.Value {
		fmt.Fprintf(&value, `\x%02x`, c)
	}
	want += value.String() + "\n"
	err := (&Printer{W: &out, Hex: true}).Get(&pb.RangeResponse{Kvs: []*mvccpb.KeyValue{kv, kv}})
	if err != nil || out.String() != want+want {
		t.Errorf("got %.80q, %v", &out, err)
	}
}
