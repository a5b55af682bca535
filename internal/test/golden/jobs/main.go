// Command jobs fills queues with a job in every state, and prints the result as JSON. It is built
// with the packages of the release that is being recorded, so it looks up newer methods at run time.
//
//	jobs SERVER...
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

// delay outlasts the recorded files: about 22 years.
const delay = 200_000 * time.Hour

type (
	delayer interface {
		PutAfter(context.Context, time.Duration, []byte, ...recipes.PutOption) (string, error)
	}
	retrier interface {
		Retry(context.Context, time.Duration) error
	}
	mover interface {
		Move(context.Context, string) (string, error)
	}
)

func main() {
	ctx := context.Background()
	// The program exits without closing its session, which keeps the claim.
	c := must(client.Dial(ctx, client.Config{Servers: os.Args[1:], SessionTimeout: 10 * time.Minute}))
	ids := map[string]string{} // by the job's data
	queue := func(name string) *recipes.Queue { return recipes.NewQueue(c, "/queues/"+name) }
	put := func(name, data string, options ...recipes.PutOption) {
		ids[data] = must(queue(name).Put(ctx, []byte(data), options...))
	}
	take := func(name string) *recipes.Delivery { return must(queue(name).TryTake(ctx)) }

	put("waiting", "second")
	put("waiting", "third")
	put("waiting", "first", recipes.Priority(0))

	put("claimed", "claimed")
	take("claimed")

	put("released", "released")
	check(take("released").Release(ctx))
	check(take("released").Release(ctx))

	put("emptied", "acknowledged")
	must(take("emptied").Ack(ctx))

	if q, ok := any(queue("delayed")).(delayer); ok {
		ids["delayed"] = must(q.PutAfter(ctx, delay, []byte("delayed")))
	}
	if _, ok := any(new(recipes.Delivery)).(retrier); ok {
		put("retried", "retried")
		check(take("retried").Release(ctx))
		check(any(take("retried")).(retrier).Retry(ctx, delay))
	}
	if _, ok := any(new(recipes.Delivery)).(mover); ok {
		put("emptied", "failed")
		ids["failed"] = must(any(take("emptied")).(mover).Move(ctx, "/queues/failed"))
	}

	nodes := map[string]string{}
	var walk func(path string)
	walk = func(path string) {
		node := must(c.Get(ctx, path))
		s := node.Stat
		nodes[path] = fmt.Sprintf("%q %d %d %d %d %d %d", node.Data, s.Czxid, s.Mzxid, s.Pzxid, s.Version, s.Cversion, s.Kind)
		names, _, err := c.Children(ctx, path)
		check(err)
		for _, name := range names {
			walk(path + "/" + name)
		}
	}
	for _, name := range []string{"waiting", "claimed", "released", "delayed", "retried", "failed"} {
		if must(queue(name).Len(ctx)) > 0 {
			walk("/queues/" + name)
		}
	}
	output := json.NewEncoder(os.Stdout)
	output.SetIndent("", "\t")
	check(output.Encode(map[string]any{"ids": ids, "nodes": nodes}))
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
