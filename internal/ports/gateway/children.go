package gateway

import (
	"math"
	"net/http"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/frontend/nodejson"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
)

var childRoutes = []route{{
	method: "GET", path: "/v1/children/{path...}", summary: "list a node's children with their stats, sorted by name; an unreadable child's stat is null",
	params: append([]param{limitParam, {"after", "pagination cursor: the next field of the previous page", openapi.String}, {"names", "return names only, without stats", openapi.Boolean}}, levelParams...),
	id:     "listChildren", answer: getChildren,
	returns: []response{{http.StatusOK, mediaJSON, childrenJSON{}}},
}}

var limitParam = param{"limit", "maximum page size; the response includes next if more entries remain", openapi.Integer}

// childJSON is one child of a node.
type childJSON struct {
	Name string         `json:"name"` // the child's name
	Stat *nodejson.Stat `json:"stat"` // its metadata; null if the caller may not read it
}

type childrenJSON struct {
	Path     string         `json:"path"`              // the parent's path
	Children []childJSON    `json:"children,omitzero"` // the children, unless only names were requested
	Names    []string       `json:"names,omitzero"`    // the children's names, with `?names=true`
	Next     string         `json:"next,omitempty"`    // the `after` value for the next page; absent on the last
	Stat     *nodejson.Stat `json:"stat"`              // the parent's metadata
}

func getChildren(r *request) error {
	options, err := r.freshness()
	if err != nil {
		return err
	}
	limit, err := r.limit()
	if err != nil {
		return err
	}
	only, err := r.flag("names")
	if err != nil {
		return err
	}
	if !only {
		options = append(options, client.WithStats())
	}
	if err := r.expectPage(r.node(), limit, false); err != nil {
		return err
	}
	page, err := r.client.ChildrenPage(r.ctx, r.node(), r.query.Get("after"), limit, options...)
	if err != nil {
		return err
	}
	answer := childrenJSON{Path: r.node(), Stat: nodejson.NewStat(page.Stat)}
	if only {
		answer.Names = make([]string, 0, len(page.Children))
	} else {
		answer.Children = make([]childJSON, 0, len(page.Children))
	}
	for _, child := range page.Children {
		if only {
			answer.Names = append(answer.Names, child.Name)
		} else {
			one := childJSON{Name: child.Name}
			if child.Stat != (client.Stat{}) { // zero if the caller may not read the child
				one.Stat = nodejson.NewStat(child.Stat)
			}
			answer.Children = append(answer.Children, one)
		}
		if page.More {
			answer.Next = child.Name
		}
	}
	return r.reply(http.StatusOK, answer)
}

// limit returns the limit parameter. If it is absent, the result is 0, which selects the default
// page size.
func (r *request) limit() (int, error) {
	limit, given, err := r.number("limit")
	if err == nil && given && limit == 0 {
		err = problem.BadRequest("limit: want a positive integer")
	}
	return int(min(limit, math.MaxInt32)), err
}
