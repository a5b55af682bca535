package browser

import (
	"errors"
	"path"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/coxswain-io/coxswain/recipes"
)

// Not parallel: its failed job would be a problem in the other tests' overviews.
func TestJobPageFollowsJobToItsResult(t *testing.T) {
	ctx, queue := t.Context(), recipes.NewQueue(connect(t, "exports"), "/queues/exports")
	id, err := queue.Put(ctx, []byte("report"))
	must(t, err)
	job, err := queue.Take(ctx)
	must(t, err)
	must(t, job.Fail(ctx, errors.New("<i>disk full</i>")))
	p := open(t, "#/queues/queues/exports")
	p.click(id)
	p.shows("failed", "<i>disk full</i>")
	p.visit("#/queues/queues/exports")
	p.click("Retry")
	p.clickOn("dialog .primary")
	job, err = queue.Take(ctx)
	must(t, err)
	must(t, job.Progress(ctx, []byte(`{"rows":12345678901234567890}`)))
	p.until(`document.querySelector("tbody")?.innerText.includes("claimed")`) // that replaces the row
	p.click(id)
	p.shows("claimed", `"rows": 12345678901234567890`, "<i>disk full</i>")
	p.fits("running job")
	must(t, errorOf(job.Finish(ctx, []byte("<b>report.csv</b>"), 0)))
	p.shows("finished", "<b>report.csv</b>")
	p.until(`!/Abort|Progress/.test(document.body.innerText)`)

	p.click("/queues/exports")
	p.fill("main input", path.Base(id)+kb.Enter)
	p.shows(id, "<b>report.csv</b>")
	p.visit("#/queues/queues/exports?job=500-0000009999")
	p.shows("The state of this job is unknown")
}

func TestRunningJobIsAborted(t *testing.T) {
	t.Parallel()
	queue := recipes.NewQueue(connect(t, "renders"), "/queues/renders")
	id, err := queue.Put(t.Context(), []byte("film"))
	must(t, err)
	job, err := queue.Take(t.Context())
	must(t, err)
	p := open(t, "#/queues/queues/renders")
	p.shows(id)
	p.fits("job list")
	p.click(id)
	p.click("Abort")
	p.clickOn("dialog .danger")
	p.shows("cancelled")
	select {
	case <-job.Context().Done():
	case <-p.ctx.Done():
		t.Error("the handler was not told to stop")
	}
}
