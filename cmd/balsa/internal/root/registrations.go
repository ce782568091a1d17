package root

// These packages register themselves for the whole process, so package server leaves them to the program.
import (
	_ "net/http/pprof" // without it, --enable-pprof serves no delta profiles

	_ "google.golang.org/grpc/encoding/gzip" // without it, responses to compressed calls are not compressed
)
