// Package archives runs continuous backup (internal/archive) on a simulated cluster, in the workload "archive".
//
//	uploader.go   the settings of a run, and each member's uploader and wall clock
//	task.go       coroutines and timers, for code that blocks, retries and hedges
//	store.go      the latency and the faults of the bucket, which is a fakestore.Bucket
//	objects.go    the names of its objects
//	truth.go      the state and the sessions at each index
//	safety.go     what must hold at all times
//	liveness.go   what must happen once faults have ended
//	successor.go  other clusters that then use the same store
//
// To follow the requests in the story of a run, search for "store:".
package archives
