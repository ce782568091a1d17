package grpcmem

import (
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
)

// Raw is another server's response, which is passed on in the buffers that it arrived in. Decoding and encoding a large
// one would take several times its size.
type Raw struct{ data mem.BufferSlice }

// Len returns the size of the response.
func (r *Raw) Len() int { return r.data.Len() }

// Bytes returns a copy of the response.
func (r *Raw) Bytes() []byte { return r.data.Materialize() }

// Free recycles the buffers, unless AdoptRaw has moved them.
func (r *Raw) Free() {
	r.data.Free()
	r.data = nil
}

// AdoptRaw is Encode for a Raw. Unless it fails, it moves the buffers out of r.
func (c *Call) AdoptRaw(r *Raw) (*Encoded, error) {
	e := &Encoded{size: r.Len()}
	if err := c.await(func() error { return c.queue(int64(e.size)) }); err != nil {
		return nil, err
	}
	e.data, r.data = r.data, nil
	return e, nil
}

// RawCodec is the codec of a client that sends protobuf messages, and receives into a *Raw.
type RawCodec struct{}

// Name implements encoding.CodecV2.
func (RawCodec) Name() string { return "proto" }

// Marshal implements encoding.CodecV2.
func (RawCodec) Marshal(v any) (mem.BufferSlice, error) {
	b, err := proto.Marshal(v.(proto.Message))
	return mem.BufferSlice{mem.SliceBuffer(b)}, err
}

// Unmarshal implements encoding.CodecV2.
func (RawCodec) Unmarshal(data mem.BufferSlice, v any) error {
	data.Ref()
	v.(*Raw).data = append(mem.BufferSlice(nil), data...)
	return nil
}
