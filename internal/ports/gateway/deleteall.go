package gateway

import (
	"context"
	"fmt"
	"net/http"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/batchdelete"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
)

var batchesParam = param{"batches", "with recursive, delete a subtree that is too large for one transaction in several", openapi.Boolean}

// deleteInBatches deletes a subtree of any size. The request's time limit and its Coxswain-Hold
// header apply to each batch.
func (r *request) deleteInBatches(path string) error {
	if r.query.Has(versionParam.name) || r.match.given || r.Header.Get(keyHeader) != "" {
		return problem.BadRequest("batches=true may take several transactions; omit version, %s and %s", ifMatch, keyHeader)
	}
	d := batchdelete.Deletion{
		Children: func(path string) ([]string, error) {
			ctx, cancel := context.WithTimeout(r.lifetime, answerMax)
			defer cancel()
			page, err := r.client.ChildrenPage(ctx, path, "", batchdelete.PageSize, client.AtLevel(client.Linearizable))
			names := make([]string, len(page.Children))
			for i, child := range page.Children {
				names[i] = child.Name
			}
			return names, err
		},
		DeleteTrees: func(paths []string) (deleted int64, _ error) {
			ops := make([]client.Op, len(paths))
			for i, path := range paths {
				ops[i] = client.DeleteTreeOp(path)
			}
			ctx, cancel := context.WithTimeout(r.lifetime, answerMax)
			defer cancel()
			done, err := r.transact(ctx, nil, ops, nil)
			for _, result := range done.Results {
				deleted += result.Count
			}
			return deleted, err
		},
	}
	err := d.Run(path)
	if err == nil {
		return r.reply(http.StatusOK, deletedJSON{path, d.Deleted})
	}
	if d.Deleted == 0 {
		return err
	}
	p := r.problem(err)
	p.Detail += fmt.Sprintf("; %d nodes were deleted before the failure", d.Deleted)
	return p
}
