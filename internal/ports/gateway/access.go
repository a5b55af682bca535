package gateway

import (
	"errors"
	"net/http"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/wire"
)

var accessRoutes = []route{
	{
		method: "GET", path: "/v1/roots", summary: "list where the caller can start browsing: / if it is readable, else the top nodes of the caller's grants",
		id: "listRoots", answer: getRoots, stale: true,
		returns: []response{{http.StatusOK, mediaJSON, rootsJSON{}}},
	},
	{
		method: "GET", path: "/v1/may/{path...}", summary: "get the caller's permissions (cdrwa) on a node, with the reason for each denial",
		id: "getPermissions", answer: getPermissions, params: []param{detailsParam}, stale: true,
		returns: []response{{http.StatusOK, mediaJSON, permissionsJSON{}}},
	},
	{
		method: "GET", path: "/v1/acl/{path...}", summary: "get a node's ACL", params: levelParams,
		id: "getACL", answer: getACL,
		returns: []response{{http.StatusOK, mediaJSON, aclJSON{}}},
	},
	{
		method: "PUT", path: "/v1/acl/{path...}", summary: "replace a node's ACL; an empty list removes it", body: `{"acl":["user:alice:rw"]}`,
		params: []param{{"version", "required ACL version (aversion in the stat)", openapi.Integer}},
		id:     "setACL", answer: putACL, guards: []string{holdHeader, keyHeader, ifMatch}, accepts: aclUpdateJSON{},
		returns: []response{{http.StatusOK, mediaJSON, aclJSON{}}},
	},
}

type rootsJSON struct {
	Roots []string `json:"roots"` // the paths at which the caller can start browsing
}

func getRoots(r *request) error {
	roots, err := r.readableRoots()
	if err != nil {
		return err
	}
	return r.reply(http.StatusOK, rootsJSON{roots})
}

// readableRoots returns the roots of the disjoint subtrees in which the caller can start reading.
func (r *request) readableRoots() ([]string, error) {
	roots := []string{}
	for e, err := range plumbing.Find(r.ctx, r.client, "/", wire.FindRoots) {
		if errors.Is(err, client.ErrNoAuth) { // the caller has no role that grants access to any node
			break
		} else if err != nil {
			return nil, err
		}
		if len(roots) == 0 || !nodepath.Within(e.Path, roots[len(roots)-1]) {
			roots = append(roots, e.Path)
		}
	}
	return roots, nil
}

var detailsParam = param{"details", "also report which actions would be rejected, and who has access", openapi.Boolean}

type permissionsJSON struct {
	Path    string            `json:"path"`          // the node's path
	Allowed string            `json:"allowed"`       // the letters of the caller's permissions; empty if there are none
	Why     map[string]string `json:"why,omitempty"` // the reason for each denial, keyed by permission name
	// Refused gives the reason for each of the actions create, create_child, set, set_acl and delete
	// that would be rejected. A delete includes the subtree.
	Refused  map[string]string `json:"refused,omitzero"`
	Audience *audienceJSON     `json:"audience,omitempty"` // absent if the caller may not read the node
}

// audienceJSON describes what gives access to a node, besides its ACL.
type audienceJSON struct {
	Open       bool     `json:"open"`            // everyone has access unless the node has an ACL
	ACLIgnored bool     `json:"acl_ignored"`     // the node is in a namespace
	Roles      []string `json:"roles,omitempty"` // for administrators: each grant that covers it, as "ROLE: GRANT"
}

func getPermissions(r *request) error {
	answer := permissionsJSON{Path: r.node(), Why: map[string]string{}}
	var allowed access.Perms
	for _, p := range []access.Perms{access.Create, access.Delete, access.Read, access.Write, access.Admin} {
		yes, why, err := r.client.May(r.ctx, "", p, r.node())
		if err != nil {
			return err
		}
		if yes {
			allowed |= p
		} else {
			answer.Why[p.Word()] = why
		}
	}
	if allowed != 0 {
		answer.Allowed = allowed.String()
	}
	details, err := r.flag(detailsParam.name)
	if err != nil {
		return err
	}
	if details {
		answer.Refused = r.nodeRefusals(r.node())
	}
	if details && allowed&access.Read != 0 {
		a := r.shared.Peer().Audience(r.absolute(r.node()))
		answer.Audience = &audienceJSON{Open: a.Open, ACLIgnored: a.Namespaced}
		for _, g := range a.Grants {
			answer.Audience.Roles = append(answer.Audience.Roles, g.Role+": "+g.String())
		}
	}
	return r.reply(http.StatusOK, answer)
}

// aclJSON is an access control list, with entries in the format that cox uses.
type aclJSON struct {
	Path     string   `json:"path,omitempty"` // the node's path
	ACL      []string `json:"acl"`            // entries such as `user:alice:rw`; empty if the node has no ACL
	Aversion int64    `json:"aversion"`       // the number of changes to the ACL
}

func getACL(r *request) error {
	options, err := r.freshness()
	if err != nil {
		return err
	}
	list, stat, err := r.client.ACL(r.ctx, r.node(), options...)
	if err != nil {
		return err
	}
	return r.replyACL(list, stat)
}

func (r *request) replyACL(list access.List, stat client.Stat) error {
	answer := aclJSON{Path: r.node(), ACL: []string{}, Aversion: stat.Aversion}
	for _, e := range list {
		answer.ACL = append(answer.ACL, e.String())
	}
	return r.reply(http.StatusOK, answer)
}

type aclUpdateJSON struct {
	ACL *[]string `json:"acl" api:"required"` // the new entries, such as `user:alice:rw`
}

func putACL(r *request) error {
	var body aclUpdateJSON
	if err := r.readJSON(&body); err != nil {
		return err
	}
	if body.ACL == nil {
		return problem.BadRequest(`the body has no acl: want {"acl":["user:alice:rw"]}`)
	}
	var list access.List
	for _, text := range *body.ACL {
		entry, err := access.ParseList(text)
		if err != nil {
			return problem.BadRequest("%v", err)
		}
		list = append(list, entry...)
	}
	result, err := r.writeGuarded(func(guards ...client.WriteOption) client.Op { return client.SetACLOp(r.node(), list, guards...) })
	if err != nil {
		return err
	}
	return r.replyACL(list, result.Stat)
}
