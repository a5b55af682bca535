// Package bubble runs tests of real servers on virtual time, in a testing/synctest bubble.
//
// Time in a bubble advances only while all of its goroutines wait for channels, timers, condition
// variables or wait groups. Computation and disk I/O therefore take no time, and a timeout cannot
// expire because the machine is busy. A goroutine that waits for a socket or a mutex, or that never
// waits, stops the clock; package memnet replaces sockets.
package bubble
