package load

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
)

// PIDs returns the processes of all servers of a cluster. They must be running.
func PIDs(c Cluster) []int {
	pids := make([]int, c.Len())
	for i := range pids {
		pids[i] = c.PID(i)
	}
	return pids
}

// CPUSeconds returns the CPU time, user and system, that the processes together have used since they started. It fails if one of
// them does not exist, or the system has no /proc.
func CPUSeconds(pids []int) (float64, error) {
	const ticksPerSecond = 100 // USER_HZ, the same on every Linux
	var total float64
	for _, pid := range pids {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil {
			return 0, err
		}
		// The second field is the name in brackets and may have spaces; utime and stime are the 14th and 15th.
		fields := strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:]))
		for _, f := range fields[11:13] {
			ticks, err := strconv.ParseFloat(f, 64)
			if err != nil {
				return 0, err
			}
			total += ticks / ticksPerSecond
		}
	}
	return total, nil
}

// ResidentBytes returns the resident memory of a process. It fails as [CPUSeconds] does.
func ResidentBytes(pid int) (int64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if err != nil {
		return 0, err
	}
	pages, err := strconv.ParseInt(strings.Fields(string(text))[1], 10, 64)
	return pages * int64(os.Getpagesize()), err
}

// stopwatch adds up the CPU time of servers between start and stop. It can be started again.
type stopwatch struct {
	pids    []int
	seconds float64
	began   float64
	runs    bool
	unknown bool // a process did not exist, or the system does not report its time
}

func (s *stopwatch) start() {
	var err error
	if s.began, err = CPUSeconds(s.pids); err != nil {
		s.unknown = true
	}
	s.runs = true
}

func (s *stopwatch) stop() {
	if !s.runs {
		return
	}
	s.runs = false
	now, err := CPUSeconds(s.pids)
	if err != nil {
		s.unknown = true
	}
	s.seconds += now - s.began
}

func (s *stopwatch) known() bool { return len(s.pids) > 0 && !s.unknown }

// largestResident returns the memory of the largest server of a cluster, in bytes.
func largestResident(c Cluster) (largest float64, err error) {
	for i := range c.Len() {
		resident, err := ResidentBytes(c.PID(i))
		if err != nil {
			return 0, err
		}
		largest = max(largest, float64(resident))
	}
	return largest, nil
}

// residentOf returns the memory of all servers of a cluster together, in bytes.
func residentOf(c Cluster) (float64, error) {
	var total float64
	for i := range c.Len() {
		resident, err := ResidentBytes(c.PID(i))
		if err != nil {
			return 0, err
		}
		total += float64(resident)
	}
	return total, nil
}

// coresUsed returns how much of one core the servers of a cluster use together during d, in per cent.
func coresUsed(ctx context.Context, c Cluster, d time.Duration) (float64, error) {
	pids := PIDs(c)
	before, err := CPUSeconds(pids)
	if err != nil {
		return 0, err
	}
	begun := time.Now()
	if err := sleep.For(ctx, d); err != nil {
		return 0, err
	}
	after, err := CPUSeconds(pids)
	return 100 * (after - before) / time.Since(begun).Seconds(), err
}
