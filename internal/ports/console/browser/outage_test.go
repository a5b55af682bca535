package browser

import (
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/wire"
)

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
