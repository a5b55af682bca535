package testkit

import (
	"fmt"
	"os"
	"strings"
)

// ResidentBytes returns the resident set size of a process. It fails if the process has exited.
func ResidentBytes(pid int) (int64, error) { return readStatus(pid, "VmRSS:") }

// PeakResidentBytes returns the largest resident set size that a running process has had.
func PeakResidentBytes(pid int) (int64, error) { return readStatus(pid, "VmHWM:") }

func readStatus(pid int, field string) (int64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	_, value, _ := strings.Cut(string(status), field)
	var kib int64
	if _, err := fmt.Sscanf(value, "%d kB", &kib); err != nil {
		return 0, fmt.Errorf("reading %s of process %d: %w", field, pid, err)
	}
	return kib << 10, nil
}
