package consensus

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"

	"github.com/coxswain-io/coxswain/internal/consensus/addressbook"
	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/consensus/raftaddr"
)

// pasts is the format of pasts.json. The checksum covers the raw JSON, so that later releases can
// add fields.
type pasts struct {
	Servers json.RawMessage `json:"servers"` // map from replica ID to [peerquery.Past]
	Sum     uint32          `json:"sum"`
}

// readPasts returns the peers' boot numbers and promises from pasts.json, or nil if the file is
// missing or damaged. Even then, the peers' boot numbers are still recorded in the log.
func (d *dataDir) readPasts() map[uint64]peerquery.Past {
	var read pasts
	var servers map[uint64]peerquery.Past
	text, err := os.ReadFile(d.file(pastsName))
	if err != nil || json.Unmarshal(text, &read) != nil || read.Sum != crc32.ChecksumIEEE(read.Servers) || json.Unmarshal(read.Servers, &servers) != nil {
		return nil
	}
	return servers
}

func (d *dataDir) writePasts(servers map[uint64]peerquery.Past) error {
	text, err := json.Marshal(servers)
	if err == nil {
		text, err = json.Marshal(pasts{text, crc32.ChecksumIEEE(text)})
	}
	if err != nil {
		return err
	}
	return d.write(pastsName, append(text, '\n'))
}

// addresses is the format of addresses.json. An initial member has no such file until a server
// moves.
type addresses struct {
	// RanAt is this server's address when it last ran.
	RanAt   string                       `json:"ran_at"`
	Servers map[uint64]addressbook.Entry `json:"servers"`
}

// readAddresses returns the stored addresses, defaulting to the initial members.
func (d *dataDir) readAddresses(id *identity) (*addresses, error) {
	text, err := os.ReadFile(d.file(addressesName))
	if errors.Is(err, fs.ErrNotExist) {
		return unmoved(id.Members, id.Replica, id.RaftAddr), nil
	}
	read := new(addresses)
	if err == nil {
		err = json.Unmarshal(text, read)
	}
	if err == nil {
		err = addressbook.Check(read.Servers)
	}
	// Check that the file belongs to this server. Its name in the file came from the log, where old
	// releases recorded an address as the operator spelled it, so the comparison must allow for
	// different spellings.
	if err == nil && (!raftaddr.Same(context.Background(), read.Servers[id.Replica].Name, id.RaftAddr) || !raftaddr.Valid(read.RanAt)) {
		err = fmt.Errorf("it does not belong to server %d, first known at %s", id.Replica, id.RaftAddr)
	}
	if err != nil {
		return nil, &Refusal{Reason: ReasonIdentity, Detail: fmt.Sprintf("peer address file %s cannot be used; delete it, then run coxswain "+
			"members update for every server that has moved", d.file(addressesName)), Err: err}
	}
	return read, nil
}

func (d *dataDir) writeAddresses(a *addresses) error {
	text, err := json.MarshalIndent(a, "", "  ")
	if err != nil {
		return err
	}
	return d.write(addressesName, append(text, '\n'))
}

// unmoved returns the addresses to use if no server has moved: those of the initial members, and
// addr for this replica.
func unmoved(members map[uint64]string, self uint64, addr string) *addresses {
	servers := addressbook.Unmoved(members)
	servers[self] = addressbook.Entry{Name: addr, Addr: addr}
	return &addresses{RanAt: addr, Servers: servers}
}
