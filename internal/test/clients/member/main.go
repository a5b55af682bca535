// Command member is the Go counterpart of testdata/partitions.py, which describes it.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

func work(ctx context.Context, p *recipes.Partition) {
	defer p.Release(ctx)
	for last := false; ; {
		if _, err := p.Commit(ctx, client.SetOp("/owners/"+p.Name, fmt.Appendf(nil, "%d %s", uint64(p.Fence()), os.Args[1]))); err != nil || last {
			return
		}
		select {
		case <-time.After(10 * time.Second):
		case <-p.Revoked():
			last = true
		case <-p.Context().Done():
			last = true
		}
	}
}

func main() {
	ctx := context.Background()
	c, err := client.Dial(ctx, client.Config{Renew: true, SessionTimeout: 10 * time.Second})
	if err != nil {
		log.Fatal(err)
	}
	member, err := recipes.NewPartitioner(c, "/partitions/shards", os.Args[2:]).Join(ctx, os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	for p := range member.C() {
		go work(ctx, p)
	}
	log.Fatal(member.Err())
}
