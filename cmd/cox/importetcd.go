package main

import (
	"errors"
	"fmt"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/frontend/namespace"
	"github.com/coxswain-io/coxswain/wire"
)

// etcdRevisionGap is added to the export's revision on import. The source may issue more revisions
// after the export, for example when the leases of its stopped writers expire, and its clients may
// resume watches from those. The gap keeps this cluster from reusing them.
const etcdRevisionGap = 1_000_000_000

// checkEtcdImport rejects an import with --etcd that would hide or lose keys.
func (p *importPlan) checkEtcdImport(space keyspace.Space) error {
	root := p.call.shell.wholePath(nodepath.Parent(space.Keys))
	switch {
	case !keyspace.IsRoot(root):
		return p.call.Misuse("etcd clients cannot see %s; import to /etcd or /namespaces/NAME/etcd", parse.Quote(root))
	case p.file.Revision == 0:
		return errors.New("the export has no revisions, which --etcd needs; export it again with -w json")
	case p.file.Len() <= 1 && p.delete:
		return errors.New("the export has no keys to import, so --delete would delete all keys")
	}
	cluster, _, err := p.call.scopedCluster()
	if err != nil || root == keyspace.Root("") {
		return err
	}
	ctx, cancel := p.call.requestContext()
	defer cancel()
	_, err = namespace.Scope(nodepath.Name(nodepath.Parent(root))).Enter(ctx, cluster)
	if _, unknown := errors.AsType[*namespace.UnknownError](err); unknown {
		return fmt.Errorf("%w; run cox namespace create first", err)
	}
	return err
}

// carryOutForEtcd applies the plan for an import with --etcd. It first raises the cluster's
// revision above those of the source, and marks all earlier revisions as compacted, because a watch
// that resumed from one would miss the keys that were not imported.
func (p *importPlan) carryOutForEtcd(space keyspace.Space) error {
	cl, err := p.call.client()
	if err != nil {
		return err
	}
	ctx, cancel := p.call.requestContext()
	defer cancel()
	err = cl.ImportPart(ctx, &wire.ImportPart{Zxid: p.file.Revision + etcdRevisionGap})
	if err != nil {
		return err
	}
	// Write empty data to the node that records etcd compaction. All revisions before that write
	// then count as compacted.
	if _, err := cl.Multi(ctx, client.CreateOp(space.Compacted(), nil, client.Parents(), client.IfAbsent()), client.SetOp(space.Compacted(), nil)); err != nil {
		return err
	}
	return p.carryOut()
}
