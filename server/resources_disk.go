package server

import (
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/base/duty"
	"github.com/coxswain-io/coxswain/server/internal/proposer"
)

// spareDisk returns the free disk space above the watermark.
func (r *resources) spareDisk() uint64 {
	free := r.freeDisk.Load()
	return free - min(free, r.limits.Load().DiskWatermark)
}

// measureDisk compares the free disk space with the watermark. Once low, the disk stays low until
// 10% more than the watermark is free.
func (r *resources) measureDisk() {
	var free uint64
	err := r.problems.Task(uint64(r.me), "measuring the free disk space").Run(duty.StallLimit, func() (err error) {
		free, err = r.config.freeDisk(r.config.DataDir)
		return err
	})
	if err != nil {
		return // the last measurement stays in force
	}
	r.freeDisk.Store(free)
	watermark, was := r.limits.Load().DiskWatermark, r.lowDisk.Load()
	low := free < watermark || was && free < watermark+watermark/10
	if low == was {
		return
	}
	r.lowDisk.Store(low)
	r.problems.Set(time.Now(), low, health.Problem{
		Code: health.DiskFull, Server: uint64(r.me), What: "disk nearly full: " + r.diskLeft() + r.shortageEffect(),
		Do: "delete nodes, free space on the disk, or lower --disk-watermark",
	}, "disk space recovered; writes are accepted again")
	r.proposer.Schedule(proposer.Beat)
}

// diskLeft describes the free disk space relative to the watermark.
func (r *resources) diskLeft() string {
	free, watermark := r.freeDisk.Load(), r.limits.Load().DiskWatermark
	than := "less than"
	if free >= watermark {
		than = "less than 10% above"
	}
	return fmt.Sprintf("server %d has %s of disk left, %s --disk-watermark (%s)", r.me, binaryBytes(free), than, binaryBytes(watermark))
}

// binaryBytes formats a size in its largest fitting unit: 36 MiB.
func binaryBytes(n uint64) string {
	switch {
	case n >= 10<<30:
		return fmt.Sprintf("%d GiB", n>>30)
	case n >= 1<<20:
		return fmt.Sprintf("%d MiB", n>>20)
	default:
		return fmt.Sprintf("%d KiB", n>>10)
	}
}
