package etcddata

import (
	"github.com/balsa-raft/balsa/internal/store/kv"
	"google.golang.org/protobuf/encoding/protowire"
)

// parseKeyValue decodes a mvccpb.KeyValue. Unlike with proto.Unmarshal, the value is not copied.
func parseKeyValue(b []byte) (c kv.Change, err error) {
	numbers := [...]*int64{2: &c.Now.CreateRevision, 3: &c.Now.ModRevision, 4: &c.Now.Version, 6: &c.Now.Lease}
	for len(b) > 0 {
		field, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			return c, protowire.ParseError(n)
		}
		switch b = b[n:]; {
		case kind == protowire.BytesType && field == 1:
			c.Key, n = protowire.ConsumeString(b)
		case kind == protowire.BytesType && field == 5:
			c.Now.Value, n = protowire.ConsumeBytes(b)
		case kind == protowire.VarintType && int(field) < len(numbers) && numbers[field] != nil:
			var number uint64
			number, n = protowire.ConsumeVarint(b)
			*numbers[field] = int64(number)
		default:
			n = protowire.ConsumeFieldValue(field, kind, b)
		}
		if n < 0 {
			return c, protowire.ParseError(n)
		}
		b = b[n:]
	}
	return c, nil
}
