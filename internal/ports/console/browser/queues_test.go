package browser

import (
	"context"
	"errors"
	"fmt"
	"path"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
)

func TestQueueIsOperated(t *testing.T) {
	t.Parallel()
	queue := recipes.NewQueue(connect(t, "mailer"), "/queues/mail/eu")
	for i := range 60 {
		must(t, errorOf(queue.PutAfter(t.Context(), time.Hour, fmt.Appendf(nil, `{"remind":"user%d@example.org"}`, i))))
	}
	must(t, errorOf(queue.Put(t.Context(), []byte("welcome"))))
	receipt, err := queue.Put(t.Context(), []byte("<b>receipt</b>"))
	must(t, err)
	must(t, errorOf(queue.Take(t.Context())))
	p := open(t, "#/queues")
	p.until(`/mail.eu\s+62\s+1\s+1\s+60/.test(document.body.innerText)`)
	p.click("/queues/mail/eu")
	p.shows("due in", "claimed by", "<b>receipt</b>", path.Base(receipt), "50 of 60")
	p.fits("queue")
	p.clickOn("[data-key=ready] button")
	p.until(`/` + path.Base(receipt) + `.*receipt.*Keep item.*Remove item/s.test(document.querySelector("dialog")?.innerText)`)
	p.clickOn("dialog .danger")
	p.until(`!document.body.innerText.includes("receipt")`)
	p.click("Next page")
	p.shows("10 of 60")
	p.click("Make due")
	p.clickOn("dialog .primary")
	p.shows("9 of 59")
	must(t, errorOf(queue.TryTake(t.Context())))
}

// Not parallel: its failed job would be a problem in the other tests' overviews.
func TestFailedJobIsRetried(t *testing.T) {
	ctx, c := t.Context(), connect(t, "invoices")
	t.Cleanup(func() { must(t, errorOf(c.DeleteTree(context.WithoutCancel(ctx), "/queues/invoices"))) })
	queue := recipes.NewQueue(c, "/queues/invoices")
	id, err := queue.Put(ctx, []byte("order-9"))
	must(t, err)
	job, err := queue.Take(ctx)
	must(t, err)
	must(t, job.Fail(ctx, errors.New("<i>no VAT number</i>")))
	must(t, queue.Schedule(ctx, "nightly", "0 3 * * *", "Europe/Berlin", nil))
	p := open(t, "#/")
	p.shows("/queues/invoices has 1 failed job")
	p.click("/queues/invoices")
	p.shows("Attempt 1", "<i>no VAT number</i>", "nightly", "Europe/Berlin")
	p.fits("failed job")
	p.click("Pause")
	p.clickOn("dialog .danger")
	p.shows("This queue is paused")
	p.click("Retry")
	p.clickOn("dialog .primary")
	p.until(`document.querySelector("[data-key=ready]") !== null`)
	if _, err := queue.TryTake(ctx); !errors.Is(err, recipes.ErrEmpty) {
		t.Errorf("taking from the paused queue: %v", err)
	}
	p.click("Resume")
	p.clickOn("dialog .primary")
	job, err = queue.Take(ctx)
	must(t, err)
	if job.ID() != id || job.Attempt() != 1 {
		t.Errorf("got attempt %d of %s, want the first of %s", job.Attempt(), job.ID(), id)
	}
}

// failOnce adds a job to a queue and fails it. The queue is deleted when the test ends.
func failOnce(t *testing.T, c *client.Client, path, message string) (*recipes.Queue, string) {
	ctx, queue := t.Context(), recipes.NewQueue(c, path)
	id, err := queue.Put(ctx, []byte("order-9"))
	must(t, err)
	t.Cleanup(func() {
		if _, err := c.DeleteTree(context.WithoutCancel(ctx), path); !errors.Is(err, client.ErrNoNode) {
			must(t, err)
		}
	})
	job, err := queue.Take(ctx)
	must(t, err)
	must(t, job.Fail(ctx, errors.New(message)))
	return queue, id
}

// touchable fails unless, on a phone, the buttons in tables are outlined, large and apart.
func (p *tab) touchable() {
	p.Helper()
	p.do(chromedp.EmulateViewport(390, 900))
	problems := evaluate[[]string](p, `[...document.querySelectorAll("td button")].filter((b) => {
		const box = b.getBoundingClientRect(), next = b.nextElementSibling?.getBoundingClientRect(), style = getComputedStyle(b);
		return box.height < 44 || next?.left - box.right < 8 || style.borderTopWidth === "0px" || style.borderTopColor === "rgba(0, 0, 0, 0)";
	}).map((b) => b.innerText)`)
	if len(problems) > 0 {
		p.Errorf("hard to touch: %q", problems)
	}
}

// Not parallel: its failed job would be a problem in the other tests' overviews.
func TestFailedJobOutsideQueuesFolder(t *testing.T) {
	queue, id := failOnce(t, connect(t, "app"), "/app/jobs", "Traceback:\n  File \"billing/invoices.py\", line 7, in send\nKeyError: 'vat'")
	must(t, queue.Schedule(t.Context(), "nightly", "0 3 * * *", "Asia/Kolkata", nil))
	p := open(t, "#/")
	p.shows("/app/jobs has 1 failed job")
	p.click("/app/jobs")
	p.shows("Traceback:\n  File \"billing/invoices.py\", line 7, in send\nKeyError", "03:00:00 GMT+5:30, in ")
	p.fits("job error")
	p.until(`document.querySelector(".attempt").offsetWidth > 0.9 * document.querySelector(".items table").offsetWidth`)
	p.touchable()
	p.click("Retry")
	p.shows("Retry this job?")
	must(t, queue.Requeue(t.Context(), id))
	p.clickOn("dialog .primary")
	p.shows("It has already been retried or removed.")
}

func TestPauseIsOfferedOnlyOnAQueue(t *testing.T) {
	t.Parallel()
	c := connect(t, "other")
	create(t, c, "/ordinary", "data")
	must(t, errorOf(recipes.NewQueue(c, "folder/inner").Put(t.Context(), nil)))
	p := open(t, "#/queues")
	for _, path := range []string{"/ordinary", "/queues/folder", "/queues/newq", "/newq"} {
		p.visit("#/queues" + path)
		p.until(fmt.Sprintf(`document.querySelector("h1")?.innerText === %q`, path))
		p.shows("There are no items or schedules")
		p.offers()
	}
	p.shows("The queue named newq is at /queues/newq.")
	p.fits("no queue")
	queue := recipes.NewQueue(c, "newq")
	must(t, errorOf(queue.Put(t.Context(), nil)))
	p.click("Pause")
	p.clickOn("dialog .danger")
	p.shows("This queue is paused")
	if _, err := queue.TryTake(t.Context()); !errors.Is(err, recipes.ErrEmpty) {
		t.Errorf("taking from the paused queue: %v", err)
	}
	wantAbsent(t, c, "/newq")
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

// failJob lets a worker fail a job three times, so that it moves to the queue dead.
func failJob(t *testing.T, c *client.Client, queue, dead string) (id string) {
	ctx, stop := context.WithCancel(t.Context())
	var worker sync.WaitGroup
	defer worker.Wait()
	defer stop()
	id, err := recipes.NewQueue(c, queue).Put(ctx, []byte("order-7"))
	must(t, err)
	worker.Go(func() { // it returns the context's error
		_ = recipes.NewQueue(c, queue).Consume(ctx, func(context.Context, *recipes.Delivery) error { return errors.New("card declined") },
			recipes.WorkerOptions{MaxAttempts: 3, FailedQueue: dead, RetryDelay: time.Millisecond})
	})
	testkit.Within(t, patience, "the job to fail", func() bool {
		n, err := recipes.NewQueue(c, dead).Len(ctx)
		return err == nil && n == 1
	})
	return id
}

// Not parallel: its failed job would be a problem in the other tests' overviews.
func TestJobInFailedQueueIsReportedAndRetried(t *testing.T) {
	c := connect(t, "payments")
	id := failJob(t, c, "/queues/charges", "/queues/declined")
	p := open(t, "#/")
	p.shows("/queues/declined has 1 failed job")
	p.click("Queues")
	p.until(`document.querySelector("[data-key='/queues/declined'] [data-label=Failed]")?.innerText === "1"`)
	p.visit("#/queues/declined") // the name that clients use
	p.shows(path.Base(id), "Attempt 3", "card declined", "after failing in /queues/charges")
	p.until(`document.querySelector("[data-label=Attempts]").innerText === "3"`)
	p.fits("failed queue")
	p.click("Retry")
	p.shows("gets new attempts in /queues/charges")
	p.clickOn("dialog .primary")
	p.shows("There are no items")
	job, err := recipes.NewQueue(c, "/queues/charges").Take(t.Context())
	if must(t, err); job.ID() != id {
		t.Errorf("got job %s, want %s", job.ID(), id)
	}
}

func TestRemoveKeepsChangedPayload(t *testing.T) {
	t.Parallel()
	c := connect(t, "other")
	id, err := recipes.NewQueue(c, "/queues/edited").Put(t.Context(), []byte("old"))
	must(t, err)
	p := open(t, "#/queues/queues/edited")
	p.click("Remove")
	p.shows("Remove this item?")
	must(t, errorOf(c.Set(t.Context(), id, []byte("new"))))
	p.clickOn("dialog .danger")
	p.shows("its data has changed")
	wantData(t, c, id, "new")
}
