// Package timekeeper chooses the steps of the cluster clock, so that it keeps time and nothing
// expires early.
//
// A deadline is set to the clock's value, plus its slack, plus the duration. That is never early if,
// from any commit on, the clock gains no more than the elapsed time plus the slack of that moment.
//
// Each server tracks the local time up to which the clock has counted. A step counts from there, so
// the time that the previous step took to commit is not lost:
//
//	counted        proposed          applied
//	   │──── step ────▶│──── commit ────▶│
//	   │────────────── slack ────────────────▶│
//
// A deadline may have been set just before the step was applied. Whatever the step and its commit
// took beyond the slack is therefore never counted, which also stops the clock during an outage.
//
// The default slack covers commits of about 400 ms. Since feature level 13, the leader raises it
// with the commit time, and lowers it gradually afterwards. The cost of slow commits is thus a
// fixed delay, whatever the length of a TTL. Stalls that exceed the slack still add up: with
// 400 ms fsyncs, starting a new log file can stop the clock for about two seconds.
package timekeeper
