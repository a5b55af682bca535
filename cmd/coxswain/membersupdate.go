package main

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/network/addr"
	"github.com/coxswain-io/coxswain/server"
)

// A noServerError reports that no server is running on a data directory.
type noServerError struct{ dir string }

func (e noServerError) Error() string {
	return fmt.Sprintf("no server is running on data directory %s; start it, or point --data-dir at a running local server", e.dir)
}

// idsAndAddresses returns the operands of members update: ID HOST:PORT, or ID=HOST:PORT as in members add.
func idsAndAddresses(c *cli.Context) []string {
	var all []string
	for _, operand := range c.Args().Slice() {
		all = append(all, strings.SplitN(operand, "=", 2)...)
	}
	return all
}

// updateMembers changes servers' Raft addresses, through the running server or in the data
// directory of a stopped one.
func updateMembers(c *cli.Context, o *operator) error {
	moved := map[uint64]string{}
	for pair := range slices.Chunk(idsAndAddresses(c), 2) {
		id, err := serverID(pair[0])
		if err != nil {
			return usageError{fmt.Errorf("invalid server ID: %w", err)}
		}
		address, err := addr.ParseMember(pair[1])
		if err != nil {
			return usageError{fmt.Errorf("the new raft address of server %d: %w", id, err)}
		}
		if _, twice := moved[id]; twice {
			return usageError{fmt.Errorf("server %d is named twice", id)}
		}
		moved[id] = address
	}
	var status server.Status
	for id, address := range moved {
		var err error
		status, err = o.call(http.MethodPost, "/members/update", url.Values{"id": {strconv.FormatUint(id, 10)}, "addr": {address}})
		if stopped := (noServerError{}); errors.As(err, &stopped) {
			return o.updateStopped(moved)
		} else if err != nil {
			return err
		}
	}
	return o.done(status, "the cluster expects %s: start it there", places(moved))
}

// updateStopped records the new addresses in a stopped server's data directory.
func (o *operator) updateStopped(moved map[uint64]string) error {
	if err := checkOwner(o.dir); err != nil {
		return err
	}
	servers, err := consensus.MoveServers(o.dir, moved)
	if errors.Is(err, fs.ErrNotExist) {
		return noServerError{o.dir}
	} else if err != nil {
		return err
	}
	status := server.Status{Members: map[string]string{}}
	for id, address := range servers {
		status.Members[strconv.FormatUint(id, 10)] = address
	}
	return o.done(status, "data directory %s expects %s. Its server is stopped: if all servers move at once, repeat this with the data directory of each",
		o.dir, places(moved))
}

// places formats servers as "server 1 at a:7182, server 2 at b:7182".
func places(servers map[uint64]string) string {
	var list []string
	for _, id := range slices.Sorted(maps.Keys(servers)) {
		list = append(list, fmt.Sprintf("server %d at %s", id, servers[id]))
	}
	return strings.Join(list, ", ")
}
