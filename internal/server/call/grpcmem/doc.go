// Package grpcmem charges what a gRPC server holds for each call to a memory budget: the call itself, its headers, the
// frames that have arrived, the decoded request, and the responses that the client has not read.
//
// grpc-go has no hook for that. It buffers a whole message before a codec sees it, it may drop a decoded request
// without calling an interceptor, and it keeps responses after the handler has returned. So Conn sits between the
// socket and grpc-go and follows the HTTP/2 frames in both directions:
//
//	HEADERS in    Conn.Begin, from the tap handle, admits the call and opens its account.
//	DATA in       The frame is charged. The length of a message is known from its first five bytes.
//	Receive       Waits until the whole message fits, and only then lets grpc-go read it. A large write first waits
//	              for its turn. Meanwhile HTTP/2 flow control stops the client after one window, which Conn narrows
//	              when many requests wait. Decoding is charged by the shape of the message.
//	Encode        Charges a response before it is encoded.
//	DATA out      The bytes that were written are released.
//	end           Trailers, RST_STREAM in either direction, or the end of the connection.
//
// The account is closed when the stream has ended on the wire and the handler has returned. No path through grpc-go
// avoids both, and so no charge outlives its call.
//
// A pooled buffer has one owner at a time: Parts, then Encoded, then grpc-go. Each transfer empties the previous owner,
// and only sizes can be read from them. So nothing can read a buffer that is back in its pool, or free it twice.
//
// The server needs the options of Meter.Options, and credentials whose handshake returns Meter.Wrap. The calls of an
// embedding application bypass all this: see Conn.BeginUnmetered.
package grpcmem
