package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

func run(ctx context.Context, c *client.Client, verb, name string, args []string) error {
	switch verb {
	case "create":
		_, _, err := c.Create(ctx, name, []byte(args[0]))
		return err
	case "lock":
		h, err := recipes.NewLock(c, name).Acquire(ctx)
		return keep(ctx, h, err)
	case "semaphore":
		h, err := recipes.NewSemaphore(c, name, 1).Acquire(ctx, 1)
		return keep(ctx, h, err)
	case "campaign":
		h, err := recipes.NewElection(c, name).Campaign(ctx, []byte("me"))
		return keep(ctx, h, err)
	case "enqueue":
		_, err := recipes.NewQueue(c, name).Put(ctx, []byte(args[0]))
		return err
	case "consume":
		return recipes.NewQueue(c, name).Consume(ctx, func(ctx context.Context, job *recipes.Delivery) error {
			fmt.Println("job", string(job.Data()), job.Attempt())
			if string(job.Data()) == "slow" && job.Attempt() == 1 {
				<-ctx.Done()
			}
			return ctx.Err()
		}, recipes.WorkerOptions{})
	case "consume-together":
		const jobs = 12
		var running atomic.Int32
		together := make(chan struct{})
		return recipes.NewQueue(c, name).Consume(ctx, func(context.Context, *recipes.Delivery) error {
			if running.Add(1) == jobs {
				close(together)
			}
			<-together
			time.Sleep(time.Second)
			return nil
		}, recipes.WorkerOptions{Concurrency: jobs, MaxAttempts: 1})
	case "try-enqueue":
		var existed bool
		_, err := recipes.NewQueue(c, name).Put(ctx, nil, recipes.Key(args[0], 0), recipes.Existed(&existed))
		fmt.Println(map[bool]string{false: "Queued", true: "Already queued"}[existed])
		return err
	case "report":
		return recipes.NewQueue(c, name).Consume(ctx, reportJob, recipes.WorkerOptions{})
	case "consume-timed":
		return recipes.NewQueue(c, name).Consume(ctx, func(ctx context.Context, _ *recipes.Delivery) error {
			<-ctx.Done()
			return nil
		}, recipes.WorkerOptions{Timeout: 100 * time.Millisecond, MaxAttempts: 1})
	case "job", "await":
		lookUp := recipes.NewQueue(c, name).Job
		if verb == "await" {
			lookUp = recipes.NewQueue(c, name).Await
		}
		job, err := lookUp(ctx, args[0])
		fmt.Printf("state %s\nprogress %s\nresult %s\n", job.State, job.Progress, job.Result)
		return err
	case "abort":
		return recipes.NewQueue(c, name).Abort(ctx, args[0])
	case "own":
		return ownPartitions(ctx, c, name, args[0])
	case "allow":
		granted, err := recipes.NewRateLimiter(c, name, 0.001, 2).Allow(ctx, 1)
		if err == nil && !granted {
			return errors.New("no tokens")
		}
		return err
	case "set-limit":
		return recipes.NewRateLimiter(c, name, 1, 1).SetLimit(ctx, 1, 1)
	case "set-config":
		_, err := recipes.NewConfig[json.RawMessage](c, name).Set(ctx, json.RawMessage(args[0]))
		return err
	case "set-schema":
		_, err := recipes.NewConfig[any](c, name).Set(ctx, map[string]int{"rate": 1}, recipes.WithSchema([]byte(args[0])))
		return err
	case "schema":
		schema, err := recipes.NewConfig[any](c, name).Schema(ctx)
		fmt.Println(string(schema))
		return err
	case "history":
		versions, err := recipes.NewConfig[json.RawMessage](c, name).History(ctx)
		for _, v := range versions {
			fmt.Println(v.Version, string(v.Value))
		}
		return err
	case "rollback":
		version, _ := strconv.ParseInt(args[0], 10, 64) // Rollback rejects 0
		_, err := recipes.NewConfig[any](c, name).Rollback(ctx, version)
		return err
	case "register":
		instance, err := recipes.NewRegistry(c, "/services").Register(ctx, recipes.Service{Name: name, ID: "a", Address: args[0]})
		if err != nil {
			return err
		}
		fmt.Println("registered")
		<-ctx.Done()
		return instance.Err() // closing the client removes the instance
	case "register-node":
		_, err := c.Register(ctx, name, nil)
		return err
	case "cache":
		cache, err := recipes.NewCache(ctx, c, name)
		if err != nil {
			return err
		}
		return follow(cache, func() any {
			view, _ := cache.View()
			root, _ := view.Get(name)
			return string(root.Data)
		})
	case "watch-instances":
		discovery, err := recipes.NewRegistry(c, "/services").Watch(ctx, name)
		if err != nil {
			return err
		}
		return follow(discovery, func() any {
			instances, _ := discovery.Instances()
			return instances
		})
	case "watch-config":
		watch, err := recipes.NewConfig[string](c, name).Watch(ctx)
		if err != nil {
			return err
		}
		return follow(watch, func() any {
			current, _ := watch.Value()
			return current.Value
		})
	}
	panic("unknown command " + verb)
}

func reportJob(ctx context.Context, job *recipes.Delivery) error {
	if err := job.Progress(ctx, []byte("half")); err != nil {
		return err
	}
	fmt.Println("reported", string(job.Data()))
	if string(job.Data()) == "slow" {
		<-ctx.Done()
		return ctx.Err()
	}
	_, err := job.Finish(ctx, []byte("done"), 0)
	return err
}

func ownPartitions(ctx context.Context, c *client.Client, name, member string) error {
	partitions, err := recipes.NewPartitioner(c, "/partitions/"+name, []string{"p", "q"}).Join(ctx, member)
	if err != nil {
		return err
	}
	for partition := range partitions.C() {
		go func() {
			defer partition.Release(ctx)
			fmt.Println("owning", partition.Name)
			<-partition.Revoked()
			_, err := partition.Commit(ctx, client.CreateOp("/"+name+"-"+partition.Name, []byte("ended")))
			report("committed", err)
		}()
	}
	return partitions.Err()
}

type hold interface {
	Context() context.Context
	Err() error
	Release(context.Context) error
}

// keep holds h until it is lost or ctx is done, and then releases it with that same ctx.
func keep(ctx context.Context, h hold, err error) error {
	if err != nil {
		return err
	}
	defer h.Release(ctx)
	fmt.Println("holding")
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-h.Context().Done():
		return h.Err()
	}
}

type follower interface {
	Done() <-chan struct{}
	Err() error
}

// follow prints f's value and error whenever they change, until f stops.
func follow(f follower, value func() any) error {
	for last, tick := "", time.Tick(20*time.Millisecond); ; {
		line := fmt.Sprint("value ", value())
		if err := f.Err(); err != nil {
			line += fmt.Sprint("; rejected: ", err)
		}
		if line != last {
			fmt.Println(line)
		}
		last = line
		select {
		case <-f.Done():
			return f.Err()
		case <-tick:
		}
	}
}
