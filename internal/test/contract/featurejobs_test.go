package contract

import (
	"fmt"
	"strings"

	"github.com/coxswain-io/coxswain/recipes"
)

func (t *trial) queue() *recipes.Queue { return recipes.NewQueue(t.operator, t.name) }

// put adds a job as the operator, and returns its ID.
func (t *trial) put(data string) string {
	t.Helper()
	id, err := t.queue().Put(t.ctx, []byte(data))
	t.ok("put", err)
	return id
}

// lookUp runs the command job or await, and returns the job's state and its progress or result.
func (p *program) lookUp(verb, id string) string {
	p.Helper()
	p.send(verb + " $N " + id)
	var values []string
	for {
		words := strings.Fields(p.next(`^(state|progress|result) +\S+|^returned`))
		if len(words) == 1 {
			return strings.Join(values, " ")
		}
		values = append(values, strings.Trim(words[1], `"`))
	}
}

// shortID returns the other form of a job's ID.
func shortID(id string) string { return id[strings.LastIndex(id, "/")+1:] }

// jobLookup runs the worker "report", whose handler reports progress and prints "reported DATA". It
// then finishes, unless the data is "slow".
func jobLookup(t *trial) string {
	quick, slow := t.put("quick"), t.put("slow")
	p := t.start()
	p.send("& report $N")
	p.await("^reported slow")
	return p.lookUp("job", quick) + ", " + p.lookUp("job", shortID(slow))
}

func unknownJob(t *trial) string {
	id := t.put("plain")
	job, err := t.queue().Take(t.ctx)
	t.ok("take", err)
	p := t.start()
	if state := p.lookUp("job", id); state != "claimed" {
		return state
	}
	_, err = job.Ack(t.ctx)
	t.ok("ack", err)
	return p.lookUp("await", id)
}

func abortedJob(t *trial) string {
	slow, quick := t.put("slow"), t.put("quick")
	p := t.start()
	p.send("& report $N")
	p.await("^reported slow")
	p.do("abort $N " + shortID(slow))
	return p.lookUp("await", slow) + ", " + p.lookUp("await", quick)
}

func jobTimeout(t *trial) string {
	id := t.put("slow")
	t.start().send("& consume-timed $N")
	job, err := t.queue().Await(t.ctx, id)
	t.ok("await", err)
	if len(job.Errors) != 1 {
		return fmt.Sprint(job)
	}
	return fmt.Sprintf("%s: %s", job.State, strings.TrimPrefix(job.Errors[0].Error, "TimeoutError: ")) // Python stores the type
}

func duplicateJob(t *trial) string {
	p := t.start()
	add := func() string {
		p.send("try-enqueue $N key")
		defer p.result()
		return p.next("^(Queued|Already queued)")
	}
	return add() + ", " + add()
}
