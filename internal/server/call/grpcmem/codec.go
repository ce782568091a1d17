package grpcmem

import (
	"fmt"

	"google.golang.org/grpc/mem"
)

// codec accepts only what Receive and Send pass to grpc-go. So no message can cross a stream without being charged.
type codec struct{}

func (codec) Name() string { return "proto" }

func (codec) Marshal(v any) (mem.BufferSlice, error) {
	e, ok := v.(*Encoded)
	if !ok {
		return nil, fmt.Errorf("grpcmem: a %T was not sent through Call.Send", v)
	}
	data := e.data
	e.data = nil
	return data, nil
}

func (codec) Unmarshal(data mem.BufferSlice, v any) error {
	c, ok := v.(*Call)
	if !ok {
		return fmt.Errorf("grpcmem: a %T was not received through Call.Receive", v)
	}
	return c.decode(data)
}
