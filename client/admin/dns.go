package admin

import (
	"context"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// PublishDNS sets whether the DNS port, which has no login, answers for the services outside
// namespaces. It replaces the grants of [access.DNSRole].
func PublishDNS(ctx context.Context, c *client.Client, publish bool) error {
	var data string
	if publish {
		data = access.Grant{Perms: access.Read, Pattern: layout.ServicesRoot}.String()
	}
	return write(ctx, c, nodepath.Join(access.RoleRoot, access.DNSRole), func(string, bool) (string, error) { return data, nil })
}
