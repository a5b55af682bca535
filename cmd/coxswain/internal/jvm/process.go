package jvm

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// Process is a running JVM.
type Process struct {
	Dir        string            // working directory
	Properties map[string]string // the -D options from all sources
	Main       string            // class, JAR file or module
	Args       []string          // arguments passed to Main
	Files      []string          // argument files, which may have changed since the start

	proc    string // its directory in /proc
	started time.Time
}

const (
	// tick is the unit of times in /proc/PID/stat. USER_HZ is 100 on all architectures.
	tick = 10 * time.Millisecond
	// startSlack is how long after the computed start time a file may have been modified and still
	// count as unchanged. It allows for the boot time's one-second resolution and for the JVM's
	// startup.
	startSlack = 2 * time.Second
)

func inspect(proc string) (*Process, error) {
	p := &Process{proc: proc}
	cmdline, err1 := os.ReadFile(filepath.Join(proc, "cmdline"))
	environ, err2 := os.ReadFile(filepath.Join(proc, "environ"))
	var err3, err4 error
	p.Dir, err3 = os.Readlink(filepath.Join(proc, "cwd"))
	p.started, err4 = startTime(proc)
	err := errors.Join(err1, err2, err3, err4)
	if err == nil {
		err = p.parse(splitNUL(cmdline)[1:], splitNUL(environ))
	}
	if err != nil {
		return nil, fmt.Errorf("process %s: %w", filepath.Base(proc), err)
	}
	return p, nil
}

func splitNUL(data []byte) []string {
	return strings.Split(strings.TrimSuffix(string(data), "\x00"), "\x00")
}

func startTime(proc string) (time.Time, error) {
	// startColumn is the index of the start time among the columns after the program name. The name
	// is skipped because it may contain spaces.
	const startColumn = 19
	stat, err1 := os.ReadFile(filepath.Join(proc, "stat"))
	system, err2 := os.ReadFile("/proc/stat")
	columns := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	if err := errors.Join(err1, err2); err != nil || len(columns) <= startColumn {
		return time.Time{}, errors.Join(errors.New("unknown start time"), err)
	}
	_, boot, _ := strings.Cut(string(system), "\nbtime ")
	boot, _, _ = strings.Cut(boot, "\n")
	seconds, err1 := strconv.ParseInt(boot, 10, 64)
	ticks, err2 := strconv.ParseInt(columns[startColumn], 10, 64)
	return time.Unix(seconds, 0).Add(time.Duration(ticks) * tick), errors.Join(err1, err2)
}

// ReadFile reads a file as the process sees it.
func (p *Process) ReadFile(name string) ([]byte, error) { return os.ReadFile(p.path(name)) }

func (p *Process) path(name string) string {
	if filepath.IsAbs(name) {
		return p.proc + "/root" + name
	}
	// Do not use filepath.Join, which would resolve ".." against /proc instead of the process's
	// working directory.
	return p.proc + "/cwd/" + name
}

// CheckUnchanged returns an error if the named file is inaccessible or, judging by its modification
// time, has changed since the process started.
func (p *Process) CheckUnchanged(name string) error {
	info, err := os.Stat(p.path(name))
	if err == nil && info.ModTime().After(p.started.Add(startSlack)) {
		err = fmt.Errorf("%q was modified after the process started", name)
	}
	return err
}
