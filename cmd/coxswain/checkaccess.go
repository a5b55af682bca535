package main

import (
	"context"
	"net/http"

	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/preflight"
	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/server"
)

// clusterMode holds the fields of [server.Status] that decide whether a server needs
// --allow-anonymous or an import. LoginRequired is nil if they are unknown.
type clusterMode struct {
	Ready         bool  `json:"ready"`
	LoginRequired *bool `json:"login_required"`
	HasUsers      bool  `json:"has_users"`

	Problems []health.Problem `json:"problems"`
}

// runningMode asks the server that runs in the data directory, if there is one.
func runningMode(c *cli.Context, dataDir string) (m clusterMode) {
	o, err := newOperator(c, dataDir)
	if err != nil {
		return m
	}
	ctx, cancel := context.WithTimeout(c.Context, healthTimeout)
	defer cancel()
	o.ctx = ctx
	if o.request(http.MethodGet, "/status", nil, &m) != nil || !m.Ready {
		return clusterMode{}
	}
	return m
}

// accessOf returns a finding about who can use the server from other machines.
func accessOf(o *options, config server.Config, m clusterMode) preflight.Finding {
	const subject = "access"
	config.HTTPAddr = o.httpAddr
	if o.adminUsesTLS() {
		config.ConsoleAddr = o.adminAddr
	}
	known := m.LoginRequired != nil
	risk, err := config.CheckAccess(known && *m.LoginRequired, !known || m.HasUsers) // if unknown, assume the worst
	_, errIfRequired := config.CheckAccess(true, true)
	switch {
	case err != nil && (known || errIfRequired != nil):
		return preflight.New(subject, preflight.Problem, "%v", err)
	case err != nil:
		return preflight.New(subject, preflight.Warning, "unless the cluster requires logins, which cox whoami shows, this server may need --allow-anonymous to start")
	case risk != "" && known:
		return preflight.New(subject, preflight.Warning, "%s", risk)
	case risk != "":
		return preflight.New(subject, preflight.Warning, "--allow-anonymous is set; if the cluster is open, any client can use the nodes that have no ACL")
	}
	return preflight.New(subject, preflight.OK, "no anonymous access beyond loopback")
}
