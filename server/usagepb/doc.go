// Package usagepb contains the protobuf messages of Balsa's own service that reports a member's usage by client. This
// package is an implementation detail: it serves package server and the balsa command. Its API is kept compatible, but
// is not extended.
//
// usage.pb.go is generated from usage.proto, as in package concurrencypb: run "go generate ./server/usagepb".
package usagepb

//go:generate protoc -I../.. --go_out=../.. --go_opt=paths=source_relative server/usagepb/usage.proto
//go:generate protoc -I../.. --go_out=../.. --go_opt=paths=source_relative server/usagepb/record.proto
