// Package holdcmd defines the verbs for locks, semaphores, elections, barriers and rate limiters,
// and once and why. The queue and service verbs share its functions for running a program while a
// session holds something.
package holdcmd
