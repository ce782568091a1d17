package client

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// txnResponseJSON is a transaction's response in etcdctl's JSON.
type txnResponseJSON struct {
	proto.Message `json:"-"` // for the format "protobuf"

	Header    *pb.ResponseHeader `json:"header,omitempty"`
	Succeeded bool               `json:"succeeded,omitempty"`
	Responses []txnOpJSON        `json:"responses,omitempty"`
}

type txnOpJSON struct {
	Response struct {
		Range       *pb.RangeResponse       `json:"response_range,omitempty"`
		Put         *pb.PutResponse         `json:"response_put,omitempty"`
		DeleteRange *pb.DeleteRangeResponse `json:"response_delete_range,omitempty"`

		// These are the names from Balsa 0.1, kept for scripts that read them.
		OldRange       *pb.RangeResponse       `json:"ResponseRange,omitempty"`
		OldPut         *pb.PutResponse         `json:"ResponsePut,omitempty"`
		OldDeleteRange *pb.DeleteRangeResponse `json:"ResponseDeleteRange,omitempty"`
	}
}

func txnJSON(r *pb.TxnResponse, withOldNames bool) txnResponseJSON {
	all := txnResponseJSON{Message: r, Header: r.Header, Succeeded: r.Succeeded}
	for _, op := range r.Responses {
		var a txnOpJSON
		a.Response.Range, a.Response.OldRange = op.GetResponseRange(), op.GetResponseRange()
		a.Response.Put, a.Response.OldPut = op.GetResponsePut(), op.GetResponsePut()
		a.Response.DeleteRange, a.Response.OldDeleteRange = op.GetResponseDeleteRange(), op.GetResponseDeleteRange()
		if !withOldNames {
			a.Response.OldRange, a.Response.OldPut, a.Response.OldDeleteRange = nil, nil, nil
		}
		all.Responses = append(all.Responses, a)
	}
	return all
}
