package replay

import "github.com/coxswain-io/coxswain/internal/core/state"

// restarts skips zxids with clocks that are right, behind, ahead and unset, until ranges are merged.
func restarts(r *run) {
	const yearMS = 365 * 24 * 3600 * 1000
	nowMS := r.header.TimeMS
	for i := range 1500 {
		nowMS += 1000
		r.header.TimeMS = nowMS
		if i > 1100 {
			r.header.TimeMS += mostly[int64](r, 0, -yearMS, yearMS, -50*yearMS, 50*yearMS)
		}
		r.apply("restarted", (*state.Batch).Restarted)
		if r.oneIn(100) {
			r.guest.do(sequential("/n", ""))
			r.restart()
		}
	}
}
