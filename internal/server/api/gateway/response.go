package gateway

import (
	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa/internal/server/api/wirejson"
)

// keepEncoded leaves a response undecoded, for chargedJSON.Marshal. The handlers read none of its fields.
func keepEncoded(m proto.Message, encoded []byte) { m.ProtoReflect().SetUnknown(encoded) }

// Marshal implements runtime.Marshaler. v is a response from keepEncoded, an error, or a stream's map with one of them.
func (j chargedJSON) Marshal(v any) ([]byte, error) {
	response, before, after := v, "", ""
	if ofStream, ok := v.(map[string]any); ok {
		response, before, after = ofStream["result"], `{"result":`, "}"
	}
	m, ok := response.(proto.Message)
	if !ok || len(m.ProtoReflect().GetUnknown()) == 0 {
		return j.JSONPb.Marshal(v)
	}
	text, err := wirejson.Append([]byte(before), m.ProtoReflect().Type(), m.ProtoReflect().GetUnknown())
	return append(text, after...), err
}
