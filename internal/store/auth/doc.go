// Package auth implements role-based access control (RBAC) for a kv.Store. It has users, their roles, and the key
// ranges that a role may read and write. Its rules and error texts are etcd's.
//
// A State is immutable. State.Change returns the next one, which shares the unchanged parts with it. So any number of
// goroutines may read a State without a lock while the next one is being built.
//
// The same changes produce the same State on every member. No result depends on a clock or on randomness. The package
// stores the hashes of passwords, and never compares them.
package auth
