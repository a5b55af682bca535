package zookeeperserver

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// Jar is Debian's ZooKeeper. Its manifest names the jars that it needs.
const Jar = "/usr/share/java/zookeeper.jar"

const startMax = time.Minute

// Start starts a server for the time of the test, and returns the address for its clients. Without an installed ZooKeeper, and in short
// tests, the test is skipped.
func Start(t *testing.T) (addr string) {
	t.Helper()
	if testing.Short() {
		t.Skip("a ZooKeeper server takes seconds to start")
	}
	java, err := exec.LookPath("java")
	if _, missing := os.Stat(Jar); err != nil || missing != nil {
		t.Skip("ZooKeeper is not installed: apt-get install zookeeper")
	}
	free, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	host, port, err := net.SplitHostPort(free[0])
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	file := filepath.Join(dir, "zoo.cfg")
	config := fmt.Sprintf("tickTime=2000\nforceSync=no\nadmin.enableServer=false\ndataDir=%s\nclientPortAddress=%s\nclientPort=%s\n", dir, host, port)
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), java, Arguments(Jar, file)...)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // it was killed when the context ended
	testkit.Within(t, startMax, "ZooKeeper to serve", func() bool { return Mode(net.DialTimeout, free[0], time.Second) != "" })
	return free[0]
}

// Arguments returns the arguments with which java runs a server from a configuration file.
func Arguments(classpath, config string) []string {
	return []string{"-XX:TieredStopAtLevel=1", "-cp", classpath, "org.apache.zookeeper.server.quorum.QuorumPeerMain", config}
}

// Mode returns the mode that srvr reports at addr, such as "leader", or "" if nothing is serving.
// A starting server may never respond, hence the timeout.
func Mode(dial func(network, addr string, timeout time.Duration) (net.Conn, error), addr string, timeout time.Duration) string {
	socket, err := dial("tcp", addr, timeout)
	if err != nil {
		return ""
	}
	defer socket.Close()
	if err := socket.SetDeadline(time.Now().Add(timeout)); err != nil {
		return ""
	}
	if _, err := io.WriteString(socket, "srvr"); err != nil {
		return ""
	}
	response, _ := io.ReadAll(socket) // a server may reset the connection after responding
	_, mode, _ := strings.Cut(string(response), "Mode: ")
	mode, _, _ = strings.Cut(mode, "\n")
	return mode
}
