package zoocfg

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/printable"
)

// importCommand returns the command that imports the files in ZooKeeper's dataDir and dataLogDir,
// or "" if there are none. logDir may be empty.
func importCommand(dataDir, logDir string) string {
	separate := logDir != "" && logDir != dataDir
	if !mayHaveData(dataDir) && !(separate && mayHaveData(logDir)) {
		return ""
	}
	command := "coxswain import --from-zookeeper-dir " + argument(dataDir)
	if separate {
		command += " --from-zookeeper-log-dir " + argument(logDir)
	}
	return command
}

// mayHaveData reports whether dir contains a ZooKeeper snapshot or log, or cannot be read.
func mayHaveData(dir string) bool {
	entries, err := os.ReadDir(filepath.Join(dir, "version-2"))
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		return strings.HasPrefix(e.Name(), "snapshot.") || strings.HasPrefix(e.Name(), "log.")
	})
}

// argument returns dir as a shell word that is valid in any working directory.
func argument(dir string) string {
	dir, _ = filepath.Abs(dir) // fails only without a working directory
	return printable.ShellWord(dir)
}
