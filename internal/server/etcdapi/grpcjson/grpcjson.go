// Package grpcjson carries JSON documents in gRPC calls. Balsa's own methods use it where the response is a report for
// people: it needs no public message types, and the JSON gateway passes it on unchanged.
package grpcjson

import (
	"context"
	"encoding/json"

	"google.golang.org/genproto/googleapis/api/httpbody"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/structpb"
)

// Request is the message of a request: any JSON object.
type Request = structpb.Struct

// Response is the message of a response.
type Response = httpbody.HttpBody

// responseBytesMax bounds a response. A larger one fails the call.
const responseBytesMax = 64 << 20

// Decode fills v from a request. It ignores unknown fields, which a later release may send.
func Decode(r *Request, v any) error {
	data, err := r.MarshalJSON()
	if err != nil {
		return err
	}
	return json.Unmarshal(data, v)
}

// Encode returns v as a response.
func Encode(v any) (*Response, error) {
	data, err := json.Marshal(v)
	return &Response{ContentType: "application/json", Data: data}, err
}

// Call invokes a method, and decodes its response into response.
func Call(ctx context.Context, conn grpc.ClientConnInterface, method string, request, response any) error {
	data, err := json.Marshal(request)
	if err != nil {
		return err
	}
	in, out := &Request{}, &Response{}
	if err := in.UnmarshalJSON(data); err != nil {
		return err
	}
	if err := conn.Invoke(ctx, method, in, out, grpc.MaxCallRecvMsgSize(responseBytesMax)); err != nil {
		return err
	}
	return json.Unmarshal(out.Data, response)
}
