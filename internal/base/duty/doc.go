// Package duty supervises recurring background work.
//
// A file system can hang instead of failing, as a network mount does when its server is gone, and
// no context interrupts such a call. A [Duty] therefore treats a lack of progress like an error, and
// [Background] keeps such calls out of loops that have other work to do.
package duty
