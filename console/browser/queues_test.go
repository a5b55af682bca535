package browser

import (
	"fmt"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

func TestQueuesShowItemStates(t *testing.T) {
	t.Parallel()
	queue := recipes.NewQueue(connect(t, "mailer"), "/queues/mail")
	for _, delay := range []time.Duration{0, 0, time.Hour} {
		_, err := queue.PutAfter(t.Context(), delay, []byte("letter"))
		must(t, err)
	}
	_, err := queue.Take(t.Context())
	must(t, err)
	p := open(t, "#/queues")
	p.until(`/\/queues\/mail\s+3\s+0/.test(document.body.innerText)`)
	p.click("/queues/mail")
	p.shows("delayed until about", "claimed by", "ready")
	p.fits("queue")
}

func TestTreeScrollsToNodeBelowLongList(t *testing.T) {
	t.Parallel()
	c := connect(t, "long")
	var ops []client.Op
	for i := range 900 {
		ops = append(ops, client.CreateOp(fmt.Sprintf("/scrolled/n%03d", i), nil, client.Parents()))
	}
	_, err := c.Multi(t.Context(), append(ops, client.CreateOp("/scrolled/n800/a/b", nil, client.Parents()))...)
	must(t, err)
	p := open(t, "#/nodes/scrolled/n100")
	const selected = `document.querySelector("[role=treeitem][aria-selected=true]")?.id === `
	p.until(selected + `"node:/scrolled/n100"`)
	for _, path := range []string{"/scrolled/n800/a/b", "/scrolled"} {
		p.visit("#/nodes" + path)
		p.until(fmt.Sprintf("%s%q", selected, "node:"+path))
	}
}
