package gateway

import (
	"net/http"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/frontend/nodejson"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
)

var treeRoutes = []route{{
	method: "GET", path: "/v1/tree/{path...}", summary: "list a subtree; all pages come from one snapshot",
	params: []param{limitParam, {"after", "pagination cursor: the next field of the previous page", openapi.String}, {"data", "include values", openapi.Boolean}},
	id:     "listTree", answer: getTree, stale: true,
	returns: []response{{http.StatusOK, mediaJSON, treeJSON{}}},
}}

type treeJSON struct {
	Path  string     `json:"path"`           // the root of the subtree
	Zxid  string     `json:"zxid"`           // the snapshot that all pages are read from
	Nodes []nodeJSON `json:"nodes"`          // one page of nodes
	Next  string     `json:"next,omitempty"` // the cursor for the next page; absent on the last
}

func getTree(r *request) error {
	limit, err := r.limit()
	if err != nil {
		return err
	}
	options := []client.ReadOption{client.WithStats()}
	withData, err := r.flag("data")
	if err != nil {
		return err
	}
	if withData {
		options = append(options, client.WithData())
	}
	asOf, after, _ := strings.Cut(r.query.Get("after"), "/")
	if asOf != "" {
		zxid, err := usertext.Uint(asOf)
		if err != nil || zxid == 0 {
			return problem.BadRequest("after: want the next field of the previous page, not %q", r.query.Get("after"))
		}
		after = "/" + after
		options = append(options, client.AsOf(client.Zxid(zxid)))
	} else if after != "" || r.query.Get("after") != "" {
		return problem.BadRequest("after: want the next field of the previous page, not %q", r.query.Get("after"))
	}
	if err := r.expectPage(r.node(), limit, withData); err != nil {
		return err
	}
	page, err := r.client.ListPage(r.ctx, r.node(), after, limit, options...)
	if err != nil {
		return err
	}
	r.zxid = page.Zxid
	answer := treeJSON{Path: r.node(), Zxid: page.Zxid.String(), Nodes: []nodeJSON{}}
	for _, entry := range page.Entries {
		node := nodeJSON{Path: entry.Path, Stat: nodejson.NewStat(entry.Stat)}
		if withData {
			if err := node.setValue(entry.Data, ""); err != nil {
				return err
			}
		}
		answer.Nodes = append(answer.Nodes, node)
		if page.More {
			answer.Next = page.Zxid.String() + entry.Path
		}
	}
	return r.reply(http.StatusOK, answer)
}
