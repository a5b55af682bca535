package resident

import (
	"fmt"
	"os"
	"strings"
)

// Bytes returns the resident set size of a process. It fails if the process has exited.
func Bytes(pid int) (int64, error) { return read(pid, "VmRSS:") }

// PeakBytes returns the largest resident set size that a running process has had.
func PeakBytes(pid int) (int64, error) { return read(pid, "VmHWM:") }

func read(pid int, field string) (int64, error) {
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
