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

	"github.com/coxswain-io/coxswain/internal/test/poll"
	"github.com/coxswain-io/coxswain/internal/test/ports"
)

const (
	jar = "/usr/share/java/zookeeper.jar" // names the jars that it needs

	startMax  = time.Minute
	answerMax = time.Second // a connection from before the server serves may never be answered
)

// Start starts a server for the time of the test, and returns the address for its clients. Without an installed ZooKeeper, and in short
// tests, the test is skipped.
func Start(t *testing.T) (addr string) {
	t.Helper()
	if testing.Short() {
		t.Skip("a ZooKeeper server takes seconds to start")
	}
	java, err := exec.LookPath("java")
	if _, missing := os.Stat(jar); err != nil || missing != nil {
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
	cmd := exec.CommandContext(t.Context(), java, "-XX:TieredStopAtLevel=1", "-cp", jar, "org.apache.zookeeper.server.quorum.QuorumPeerMain", file)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // it was killed when the context ended
	poll.Within(t, startMax, "ZooKeeper to serve", func() bool { return serves(free[0]) })
	return free[0]
}

// serves reports whether the server answers the word srvr with its state.
func serves(addr string) bool {
	socket, err := net.Dial("tcp", addr)
	if err != nil {
		return false
	}
	defer socket.Close()
	if err := socket.SetDeadline(time.Now().Add(answerMax)); err != nil {
		return false
	}
	if _, err := io.WriteString(socket, "srvr"); err != nil {
		return false
	}
	answer, err := io.ReadAll(socket)
	return err == nil && strings.Contains(string(answer), "Mode: ")
}
