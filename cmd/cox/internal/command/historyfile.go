package command

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/internal/base/wholefile"
)

// history holds the commands typed in this shell and in earlier ones.
type history struct {
	path     string   // the history file; empty if there is none
	earlier  []string // loaded from the file
	commands []string // typed in this shell; shown numbered from 1
}

// historyPath returns the path of the history file, or "" if there is no state or home directory.
func historyPath(env func(string) string) string {
	if dir := env("XDG_STATE_HOME"); filepath.IsAbs(dir) {
		return filepath.Join(dir, "cox", "history")
	}
	if home := env("HOME"); filepath.IsAbs(home) {
		return filepath.Join(home, ".local", "state", "cox", "history")
	}
	return ""
}

// openHistory loads the history file at path. If it cannot be read, the history starts empty.
func openHistory(path string) *history {
	h := &history{path: path}
	if path != "" {
		h.earlier = readHistory(path)
	}
	return h
}

func readHistory(path string) []string {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil
	}
	var lines []string
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSuffix(line, "\n")
		if keepable(line) {
			lines = append(lines, line)
		}
	}
	return lines[max(0, len(lines)-historyLines):]
}

// keepable reports whether line can be saved in the history file and later recalled unchanged.
func keepable(line string) bool {
	return line != "" && len(line) <= historyLineMax && utf8.ValidString(line) && parse.Printable(line)
}

// add records a command typed in this shell.
func (h *history) add(line string) { h.commands = append(h.commands, line) }

// save appends this shell's commands to the file, keeping those that other shells have saved in the
// meantime. Only the user can read the file, because typed data may be secret.
func (h *history) save() error {
	kept := slices.DeleteFunc(slices.Clone(h.commands), func(line string) bool { return !keepable(line) })
	if h.path == "" || len(kept) == 0 {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(h.path), 0o700); err != nil {
		return err
	}
	lines := append(readHistory(h.path), kept...)
	lines = slices.Compact(lines[max(0, len(lines)-historyLines):])
	f, err := wholefile.Create(h.path)
	if err != nil {
		return err
	}
	defer f.Discard()
	if _, err := f.WriteString(strings.Join(lines, "\n") + "\n"); err != nil {
		return err
	}
	return f.Finish()
}
