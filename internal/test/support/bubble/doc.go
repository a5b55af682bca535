// Package bubble runs tests of real servers on virtual time, in a testing/synctest bubble.
//
// Time in a bubble advances only while all of its goroutines wait for channels, timers, condition
// variables or wait groups. Computation and disk I/O therefore take no time, and a timeout cannot
// expire because the machine is busy. A goroutine that waits for a socket or a mutex, or that never
// waits, stops the clock; package memnet replaces sockets.
//
// If a test hangs, look in the stack dump for a goroutine that is not marked "durable". Use real
// time for tests that use real sockets or subprocesses, measure durations, or block in Apply or disk
// I/O, where Dragonboat holds a mutex. A simulated second of three idle servers takes about 10 ms of
// CPU time.
package bubble
