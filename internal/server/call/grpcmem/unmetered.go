package grpcmem

import (
	"fmt"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/protoadapt"
)

// AllowUnmetered is the option, after those of Meter.Options, of a server that calls BeginUnmetered.
func AllowUnmetered() grpc.ServerOption { return grpc.ForceServerCodecV2(mixedCodec{}) }

// BeginUnmetered is Begin for a call that is not charged, and whose handler uses grpc-go directly.
func (c *Conn) BeginUnmetered() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.register()
	c.last.decide()
}

// SocketAddr returns the local address as the socket has it.
func (c *Conn) SocketAddr() net.Addr { return c.Conn.LocalAddr() }

// mixedCodec also accepts the messages that etcd's codec does: those of both protobuf APIs, and of gogo/protobuf.
type mixedCodec struct{ codec }

func (c mixedCodec) Marshal(v any) (mem.BufferSlice, error) {
	if _, isMetered := v.(*Encoded); isMetered {
		return c.codec.Marshal(v)
	}
	m, err := messageOf(v)
	if err != nil {
		return nil, err
	}
	b, err := proto.Marshal(m)
	return mem.BufferSlice{mem.SliceBuffer(b)}, err
}

func (c mixedCodec) Unmarshal(data mem.BufferSlice, v any) error {
	if _, isMetered := v.(*Call); isMetered {
		return c.codec.Unmarshal(data, v)
	}
	m, err := messageOf(v)
	if err != nil {
		return err
	}
	return proto.Unmarshal(data.Materialize(), m) // a copy, because a message's own Unmarshal may keep the bytes
}

func messageOf(v any) (proto.Message, error) {
	switch m := v.(type) {
	case proto.Message:
		return m, nil
	case protoadapt.MessageV1:
		return protoadapt.MessageV2Of(m), nil
	}
	return nil, fmt.Errorf("%T is not a protobuf message", v)
}
