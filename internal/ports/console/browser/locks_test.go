package browser

import (
	"bufio"
	"encoding/base64"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/go-zookeeper/zk"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/clients"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/recipes"
)

// A contender is a script from testdata that holds one lock, and waits for another once input closes.
type contender struct {
	input  io.Closer
	output *bufio.Scanner
}

func startContender(t *testing.T, command ...string) contender {
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "COXSWAIN_SERVERS="+httpAddr), t.Output()
	input, err := cmd.StdinPipe()
	must(t, err)
	output, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // it is killed if it has not exited
	c := contender{input, bufio.NewScanner(output)}
	c.prints(t, "holding")
	return c
}

// prints checks the next line of output, which is empty after the script has exited.
func (c contender) prints(t *testing.T, want string) {
	t.Helper()
	if c.output.Scan(); c.output.Text() != want {
		t.Fatalf("the script printed %q, want %q", c.output.Text(), want)
	}
}

// Not parallel: a deadlock changes the overview.
func TestCancelledWaitEndsDeadlockOfPythonAndTypeScript(t *testing.T) {
	must(t, binaries.Track("testdata"))
	project := clients.NodeProject(t)
	must(t, os.CopyFS(project, os.DirFS("testdata")))
	for cancelled, page := range map[string]string{"python": "#/", "typescript": "#/locks"} {
		t.Run(cancelled, func(t *testing.T) {
			a, b := cancelled+"-a", cancelled+"-b"
			all := map[string]contender{
				"python":     startContender(t, clients.Python(t), "testdata/contender.py", a, b),
				"typescript": startContender(t, "node", filepath.Join(project, "contender.mjs"), b, a),
			}
			for _, c := range all {
				must(t, c.input.Close())
			}
			p := open(t, page)
			p.shows("Deadlock: 2 sessions wait for each other")
			p.do(chromedp.Click(fmt.Sprintf(`//div[a[1][.=%q]]/button[.="Cancel wait"]`, cancelled)))
			p.shows(cancelled+" stops waiting for", "gets an error")
			p.clickOn("dialog .danger")
			p.until(`!document.body.innerText.includes("Deadlock")`)
			for name, c := range all {
				c.prints(t, map[bool]string{true: "cancelled", false: "acquired"}[name == cancelled])
				c.prints(t, "")
			}
		})
	}
}

// Not parallel: a deadlock changes the overview.
func TestKazooDeadlockOffersOnlyToEndASession(t *testing.T) {
	a, b := connect(t, "kazoo-a"), connect(t, "kazoo-b")
	for i, c := range []*client.Client{a, b, b, a} {
		create(t, c, fmt.Sprintf("/locks/kazoo-%d/%df__lock__", i%2, i), "", client.Ephemeral(), client.Sequential())
	}
	p := open(t, "#/locks")
	p.shows("Deadlock", "end one of these sessions")
	p.offers("End session", "End session")
	p.click("End session")
	p.clickOn("dialog .danger")
	p.until(`!document.body.innerText.includes("Deadlock")`)
}

// Not parallel: the overview lists only the longest waits.
func TestHeldForStartsAtHandover(t *testing.T) {
	ctx := t.Context()
	first, err := recipes.NewLock(connect(t, "first"), "/locks/handover").Acquire(ctx)
	must(t, err)
	next := connect(t, "second")
	create(t, next, "/locks/handover/lock-", "", client.Ephemeral(), client.Sequential())
	create(t, connect(t, "third"), "/locks/handover/lock-", "", client.Ephemeral(), client.Sequential())
	p := open(t, "#/locks/handover") // the name that clients use
	p.until(`parseInt(document.querySelector("tbody tr:nth-child(2) time")?.innerText) >= 3`)
	released := time.Now().Add(-time.Second) // the server's two clocks are rounded separately
	must(t, first.Release(ctx))
	for _, page := range []string{"#/locks", "#/", "#/locks/locks/handover", "#/nodes/locks/handover"} {
		p := open(t, page) // this tab has not seen the handover
		const row = `[...document.querySelectorAll("tr")].find((tr) => /second/.test(tr.innerText))`
		p.until(row)
		held := evaluate[[]int64](p, `[...`+row+`.querySelector("td:has(time)").querySelectorAll("time")].map((time) => Date.parse(time.dateTime))`)
		if len(held) != 1 || held[0] < released.UnixMilli() {
			t.Errorf("%s: held since %v, but it was released after %d", page, held, released.UnixMilli())
		}
	}
}

func TestLocksOfZooKeeperAndEtcdClientsAreShown(t *testing.T) {
	t.Parallel()
	conn, _, err := zk.Connect([]string{zkAddr}, 30*time.Second, zk.WithLogger(log.New(io.Discard, "", 0)))
	must(t, err)
	defer conn.Close()
	must(t, zk.NewLock(conn, "/foreign/zookeeper", zk.WorldACL(zk.PermAll)).Lock())
	callEtcd(t, "lease/grant", `{"ID":3054,"TTL":600}`)
	defer callEtcd(t, "lease/revoke", `{"ID":3054}`)
	callEtcd(t, "lock/lock", fmt.Sprintf(`{"name":%q,"lease":3054}`, base64.StdEncoding.EncodeToString([]byte("/foreign/etcd"))))

	p := open(t, "#/locks")
	p.fill("input[type=search]", "/foreign/")
	p.until(`/foreign.etcd \(in .etcd\)\s+Lock\s+etcd lease 0000000000000bee\s+\d+\ss/.test(document.body.innerText)`)
	p.until(`/foreign.zookeeper\s+Lock\s+\S.*\s+\d+\ss/.test(document.body.innerText)`)
	p.fits("foreign locks")
	p.click("/foreign/etcd (in /etcd)")
	p.shows("holds", "ends with its lease")
	p.offers()
	p.visit("#/locks/foreign/zookeeper")
	p.shows("holds", "connected to server 1", "Requested")
	p.offers("End session")
	p.fits("zookeeper lock")
	p.touchable()
	p.click("End session")
	p.clickOn("dialog .danger")
	p.until(`!document.querySelector("dialog, tr.holds")`)
}

func TestEndingAnEndedSessionSaysSo(t *testing.T) {
	t.Parallel()
	c := connect(t, "leaving")
	create(t, c, "/leaving", "", client.Ephemeral())
	p := open(t, "#/sessions/"+c.Session().ID.String())
	p.click("End session")
	p.shows("End this session?")
	must(t, connect(t, "other").KillSession(t.Context(), c.Session().ID))
	p.clickOn("dialog .danger")
	p.shows("This session has already ended.")
}

func TestDeletingHeldLockWarns(t *testing.T) {
	t.Parallel()
	c := connect(t, "holder")
	must(t, errorOf(recipes.NewLock(c, "/locks/warned").Acquire(t.Context())))
	p := open(t, "#/nodes/locks/warned")
	p.click("Delete")
	p.shows("1 node is in use", "even while it is still working", "Session "+c.Session().ID.String())
}

func TestEndingSessionShowsNewNodesFirst(t *testing.T) {
	t.Parallel()
	c := connect(t, "busy")
	create(t, c, "/busy/first", "", client.Ephemeral())
	p := open(t, "#/sessions/"+c.Session().ID.String())
	p.click("End session")
	p.shows("Its 1 ephemeral node will be deleted")
	create(t, c, "/busy/second", "", client.Ephemeral())
	p.clickOn("dialog .danger")
	p.shows("The session was not ended", "Its 2 ephemeral nodes will be deleted")
	wantData(t, c, "/busy/second", "")
	p.clickOn("dialog .danger")
	p.shows("This session has ended.")
}
