// Package auth is an advanced package that implements role-based access control (RBAC) for a kv.Store. Use it only if
// you work with that store directly. It has users, their roles, and the key ranges that a role may read and write. Its
// rules and error texts are etcd's.
//
// A State is immutable. State.Change returns the next one, which shares the unchanged parts with it. So any number of
// goroutines may read a State without a lock while the next one is being built:
//
//	s := auth.New()
//	s, err := s.Change(&auth.Change{Op: auth.UserAdd, User: "ann", Hash: hash})
//	...
//	err = s.MayRead(auth.Caller{User: "ann", Revision: s.Revision()}, key, rangeEnd)
//
// The same changes produce the same State on every member. No result depends on a clock or on randomness. The package
// stores the hashes of passwords, and never compares them.
package auth
