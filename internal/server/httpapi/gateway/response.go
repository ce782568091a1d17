package gateway

import (
	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa/internal/server/etcdapi/grpcjson"
	"github.com/balsa-raft/balsa/internal/server/httpapi/wirejson"
)

// keepEncoded leaves a response undecoded, for chargedJSON.Marshal. The handlers read none of its fields.
// A report is the exception: the handler sends its field Data as the body, which would otherwise be empty.
func keepEncoded(m proto.Message, encoded []byte) error {
	if _, isReport := m.(*grpcjson.Response); isReport {
		return proto.Unmarshal(encoded, m)
	}
	m.ProtoReflect().SetUnknown(encoded)
	return nil
}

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
