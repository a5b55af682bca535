// Package timekeeper decides how far the leader advances the cluster clock in each step, so that
// the clock keeps up with real time and yet nothing expires early.
//
// The clock has a safety margin, its slack. A deadline is the clock's value plus the slack plus the
// requested duration. The deadline is never reached early as long as, after any commit, the clock
// advances by no more than the elapsed time plus the slack at that commit.
//
// Each server tracks the local time up to which the clock has counted. A step counts from there, so
// the time that the previous step took to commit is not lost:
//
//	counted        proposed          applied
//	   │──── step ────▶│──── commit ────▶│
//	   │────────────── slack ────────────────▶│
//
// A deadline may have been set just before the step was applied. Any time that the step and its
// commit took beyond the slack is therefore never counted. This also stops the clock during an
// outage.
//
// The default slack covers commits of about 400 ms. Since feature level 13, the leader raises it
// with the commit time, and lowers it gradually afterwards. The cost of slow commits is thus a
// fixed delay, whatever the length of a TTL. Stalls that exceed the slack still add up: with
// 400 ms fsyncs, starting a new log file can stop the clock for about two seconds.
package timekeeper
