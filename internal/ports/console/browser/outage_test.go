package browser

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/wire"
)

func TestStoppedServerIsNotDownForZeroSeconds(t *testing.T) {
	in, base := startSecured(t, 3, "/app")
	p := openURL(t, base)
	p.logIn("root")
	p.shows("3 servers")
	must(t, in.cluster.Kill(2))
	const problem = `[...document.querySelectorAll(".problems li")].find((li) => /^Server 3/.test(li.innerText))?.querySelector("time")`
	p.until(problem + ` && (window.first ??= ` + problem + `.innerText)`)
	if first := evaluate[string](p, `first`); strings.HasPrefix(first, "0") {
		t.Errorf("the problem has lasted for %s", first)
	}
}

func TestStandbyIsShownReadOnly(t *testing.T) {
	source := connect(t, "source")
	create(t, source, "/mirrored/setting", "copied value")
	must(t, errorOf(recipes.NewConfig[int](source, "/mirrored/limits").Set(t.Context(), 7)))
	failOnce(t, source, "/mirrored/jobs", "card declined")
	places, err := process.Loopback(1)
	must(t, err)
	standby, err := process.StartAt(t.Context(), binary, t.TempDir(), places)
	must(t, err)
	t.Cleanup(func() { must(t, standby.Close()) })
	mirror := exec.CommandContext(t.Context(), filepath.Join(filepath.Dir(binary), "cox"), "-s", places[0].Client, "mirror", "run", "/mirrored", "--from", server)
	mirror.Stderr = t.Output()
	must(t, mirror.Start())
	t.Cleanup(func() { _ = mirror.Wait() }) // killed by its context

	base := "http://" + places[0].Admin + "/console/#/"
	p := openURL(t, base+"nodes/mirrored/setting")
	p.shows("copied value", "read-only")
	p.offers()
	p.fits("standby")
	for page, text := range map[string]string{
		"": "/mirrored/jobs has 1 failed job", "queues/mirrored/jobs": "card declined", "config//mirrored/limits": "Current value, version 1",
	} {
		p := openURL(t, base+page)
		p.shows(text)
		p.offers()
	}
}

func TestOverviewShowsStalledMirrorAndOutage(t *testing.T) {
	places, err := process.Loopback(1)
	must(t, err)
	cluster, err := process.StartAt(t.Context(), binary, t.TempDir(), places)
	must(t, err)
	defer cluster.Close()
	c, err := client.Dial(t.Context(), client.Config{Servers: cluster.Addrs()})
	must(t, err)
	outdated := wire.MirrorBatch{Source: wire.Cluster{1}, Path: "/app", From: wire.Checkpoint{Next: "/"}, To: wire.Checkpoint{Zxid: 1}, Current: true}
	must(t, plumbing.Mirror(t.Context(), c, wire.MirrorCommand{Action: wire.MirrorStart, Path: "/app", RequestedMS: 1, Batch: outdated}))
	must(t, c.Close(t.Context()))

	p := open(t, "")
	p.do(chromedp.Navigate("http://" + places[0].Admin + "/console/"))
	p.shows("mirroring has stalled", "leader")
	must(t, cluster.Kill(0))
	p.shows("Server unavailable", "The whole cluster may be down")
	p.until(`!document.body.innerText.includes("leader")`)
	must(t, cluster.Run(0))
	p.shows("mirroring has stalled", "leader")
}
