package server

import (
	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/service/audit"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// needsSuperUser reports whether req must be rejected because an anonymous client is accessing
// quota records although this server has a super user to manage them. Apply does not know about
// super users, and might allow the request; see [state.OnlyQuotas].
func (c *nativeConn) needsSuperUser(req *wire.Request) bool {
	hasSuperUser := c.config.SuperUserFile != "" || len(c.config.ZooKeeper.SuperUsers) > 0
	if !hasSuperUser || !state.OnlyQuotas(req) {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	who := c.principal.Who()
	return who.User == "" && !who.Super
}

// rejectQuotaRequest rejects req with the code that Apply gives other non-administrators.
func (c *nativeConn) rejectQuotaRequest(req *wire.Request) bool {
	code := wire.CodeBadArguments
	if req.Ops[0].Kind == znode.OpRead {
		code = wire.CodeNoAuth
	}
	if c.principal.Audit != nil {
		c.audit.file.AnsweredBriefly(audit.WriteOf(c.principal.Audit, req), code, 0, nil, &znode.Error{})
	}
	return c.rejectWrite(req, code, "only administrators may use "+access.ReservedRoot)
}
