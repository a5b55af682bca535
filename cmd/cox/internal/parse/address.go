package parse

import (
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/network/addr"
	"github.com/coxswain-io/coxswain/znode"
)

// ServersDefault is the address of a local server with default settings.
const ServersDefault = "127.0.0.1:7181"

// Servers parses a list of addresses with an optional chroot, as in ZooKeeper:
// HOST:PORT,HOST:PORT/app. Without a chroot, root is "". An empty list selects the default, because
// an environment variable may be set but empty.
func Servers(list string) (servers []string, root string, err error) {
	servers, root, err = addr.ParseCluster(list)
	if err == nil && len(servers) == 0 {
		servers = []string{ServersDefault}
	}
	if err == nil && root != "" {
		if invalid := znode.ValidatePath(root); invalid != nil {
			return nil, "", invalid
		}
	}
	return servers, root, err
}

// SessionID parses a session ID as cox prints it. The 0x is required, because 10 could be decimal
// or hexadecimal.
func SessionID(text string) (id client.SessionID, ok bool) {
	text = strings.ToLower(text)
	n, err := usertext.Uint(text)
	return client.SessionID(n), strings.HasPrefix(text, "0x") && err == nil
}
