package jvm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Listening returns the process that listens on a TCP address in this network namespace.
func Listening(addr string) (*Process, error) {
	want, err := net.ResolveTCPAddr("tcp", addr)
	if err != nil {
		return nil, err
	}
	var sockets []string
	for _, name := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		table, err := os.ReadFile(name)
		if err != nil && !(errors.Is(err, fs.ErrNotExist) && strings.HasSuffix(name, "6")) { // IPv6 may be disabled
			return nil, err
		}
		sockets = append(sockets, listeners(string(table), want)...)
	}
	if len(sockets) == 0 {
		return nil, fmt.Errorf("no process listens on %s", addr)
	}
	descriptors, _ := filepath.Glob("/proc/[0-9]*/fd/*") // the pattern is valid
	for _, descriptor := range descriptors {
		if target, err := os.Readlink(descriptor); err == nil && slices.Contains(sockets, target) {
			return inspect(filepath.Dir(filepath.Dir(descriptor)))
		}
	}
	return nil, fmt.Errorf("the process that listens on %s is not visible; run this as root or as its user, in its PID namespace", addr)
}

// listeners returns the sockets in a /proc/net/tcp table that accept connections for want, named as
// in /proc/PID/fd.
func listeners(table string, want *net.TCPAddr) (sockets []string) {
	const localColumn, stateColumn, inodeColumn, listening = 1, 3, 9, "0A"
	for line := range strings.Lines(table) {
		columns := strings.Fields(line)
		if len(columns) <= inodeColumn || columns[stateColumn] != listening {
			continue
		}
		host, found := strings.CutSuffix(columns[localColumn], fmt.Sprintf(":%04X", want.Port))
		var ip net.IP
		for digits := range slices.Chunk([]byte(host), 8) {
			word, err := strconv.ParseUint(string(digits), 16, 32)
			ip, found = binary.NativeEndian.AppendUint32(ip, uint32(word)), found && err == nil
		}
		if found && (ip.IsUnspecified() || ip.Equal(want.IP)) {
			sockets = append(sockets, "socket:["+columns[inodeColumn]+"]")
		}
	}
	return sockets
}
