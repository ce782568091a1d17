// Package balsatest runs clusters without sockets.
package balsatest

import "github.com/balsa-raft/balsa"

var find = balsa.Config{}.FindMember // want "FindMember"
