package browser

import (
	"bufio"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/coxswain-io/coxswain/internal/test/support/ports"
)

// Before the switch the cluster opens no sessions, which the rest of the overview needs.
func TestOverviewShowsMigration(t *testing.T) {
	addrs, err := ports.Free(4)
	must(t, err)
	host, port, err := net.SplitHostPort(addrs[0])
	must(t, err)
	serve := exec.CommandContext(t.Context(), binary, "serve", "--zookeeper-config", "zoo.cfg", "--take-over",
		"--client-addr", addrs[1], "--raft-addr", addrs[2], "--admin-addr", addrs[3])
	serve.Dir = t.TempDir()
	must(t, os.WriteFile(filepath.Join(serve.Dir, "zoo.cfg"), []byte("dataDir=.\nclientPortAddress="+host+"\nclientPort="+port), 0o600))
	log, err := serve.StderrPipe()
	must(t, err)
	must(t, serve.Start())
	t.Cleanup(func() { _ = serve.Wait() }) // killed by its context
	for lines := bufio.NewScanner(log); lines.Scan() && !strings.Contains(lines.Text(), "ZooKeeper migration"); {
		t.Log(lines.Text())
	}
	go io.Copy(io.Discard, log)

	p := open(t, "")
	p.do(chromedp.Navigate("http://" + addrs[3] + "/console/"))
	// No ZooKeeper runs beside this server.
	p.shows("ZooKeeper migration", "Phase waiting", "Next: clients are waiting", "make sure that it runs on member")
	p.fits("migration")
}
