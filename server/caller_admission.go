package server

import (
	"bytes"
	"net"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

const notAdmittedDetail = "the cluster is open, but this server lacks --allow-anonymous; an administrator can set that flag or run cox access required"

// restricts reports whether the table in package admit applies to a client at from.
func (e *env) restricts(from net.Addr) bool {
	ip := remoteAddr(from) // invalid for an in-process component
	return !e.config.AllowAnonymous && ip.IsValid() && !ip.IsLoopback()
}

// classify records where the client connects from. It must precede the first login.
func (c *caller) classify() {
	c.principal.Restricted = c.restricts(c.addr())
	c.principal.Certified = certificateOf(c.endpoint.netConn()) != nil
}

// excluded reports whether the server must not propose writes for a client with identity who. Apply
// cannot decide that, because it knows neither the server's flags nor the client's certificate.
func (c *caller) excluded(who access.Identity) bool {
	return c.principal.Restricted && !c.replica.admits(who, c.principal.Certified)
}

// vetoWrite returns why the server does not propose req for a client with identity who, or CodeOK.
// It records a rejection in the audit log.
func (c *caller) vetoWrite(who access.Identity, req *wire.Request) (code wire.Code, detail string) {
	if req.Kind != wire.CloseSession && c.excluded(who) {
		c.auditRejection(req, wire.CodeNoAuth)
		return wire.CodeNoAuth, notAdmittedDetail
	}
	if detail := c.vetoEarlyCreate(req); detail != "" {
		c.auditRejection(req, wire.CodeBadArguments)
		return wire.CodeBadArguments, detail
	}
	for _, ops := range [...][]znode.Op{req.Ops, req.Else} {
		if detail := c.vetoModeChange(ops); detail != "" {
			c.auditRejection(req, wire.CodeBadArguments)
			return wire.CodeBadArguments, detail
		}
	}
	return wire.CodeOK, ""
}

// vetoModeChange returns why ops must not change the cluster's mode, or "". A cluster is opened only
// explicitly, and not through a server that would then have to reject its own clients.
func (c *caller) vetoModeChange(ops []znode.Op) string {
	for i := range ops {
		op := &ops[i]
		if op.Path != access.Root {
			continue
		}
		if op.Kind == znode.OpDelete || op.Kind == znode.OpDeleteTree || op.Kind == znode.OpSet && len(bytes.TrimSpace(op.Data)) == 0 {
			return access.Root + " cannot be deleted or emptied; to stop requiring logins, run cox access open"
		}
	}
	before := c.replica.mode()
	after := before.After(ops)
	switch {
	case after == before || c.config.AllowAnonymous || c.exposure.Check(after) == nil:
		return ""
	case before.LoginRequired:
		return "this server listens beyond loopback; restart every server with --allow-anonymous before opening the cluster"
	}
	return "an open cluster does not enforce roles; if clients already use it, restart every server with --allow-anonymous until each has a user; " +
		"otherwise run cox access required first"
}
