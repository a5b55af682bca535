package main

import (
	"errors"
	"fmt"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/etcd/keyspace"
	"github.com/coxswain-io/coxswain/wire"
)

// carryOutForEtcd writes the keys at revisions above those of their source. It compacts all earlier
// revisions, because a watch that resumed from one would miss the keys that were not imported.
func (p *importPlan) carryOutForEtcd(space keyspace.Space) error {
	if p.file.Revision == 0 {
		return errors.New("the export has no revisions, which --etcd needs; export it again with -w json")
	}
	cl, err := p.call.client()
	if err != nil {
		return err
	}
	ctx, cancel := p.call.requestContext()
	defer cancel()
	if err := cl.ImportPart(ctx, &wire.ImportPart{Zxid: p.file.Revision + 1}); errors.Is(err, client.ErrBadArguments) || errors.Is(err, client.ErrUnimplemented) {
		return fmt.Errorf("--etcd needs feature level 10; see coxswain members level (%w)", err)
	} else if err != nil {
		return err
	}
	// An empty node compacts up to its own change.
	if _, err := cl.Multi(ctx, client.CreateOp(space.Compacted(), nil, client.Parents(), client.IfAbsent()), client.SetOp(space.Compacted(), nil)); err != nil {
		return err
	}
	return p.carryOut()
}
