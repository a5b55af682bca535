package peerquery

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/coxswain-io/coxswain/server/consensus/addressbook"
	"github.com/coxswain-io/coxswain/server/consensus/raftaddr"
)

// Info is what a server says about itself after an answer. Fields may be added.
type Info struct {
	// RaftAddr is the server's address as all others must write it.
	RaftAddr string `json:"raft_addr"`
	// Founders are the first members of its cluster by replica id. Empty if the server was added later, or waits to be.
	Founders map[uint64]string `json:"founders,omitempty"`
	Stage    Stage             `json:"stage"`
	// Dispute is another server's list that differs. Because of it this server does not start.
	Dispute *Dispute `json:"dispute,omitempty"`
	// KnownAt is the address at which the server knows the replica of the question. Empty: it does not know it.
	KnownAt string `json:"known_at,omitempty"`
	// Servers is where the server reaches the members of its cluster. Empty: its release cannot follow a member to another address.
	Servers map[uint64]addressbook.Entry `json:"servers,omitempty"`
	// Past is what the server knows about the past of the replica of the question. Nil: its release does not know that.
	Past *Past `json:"past,omitempty"`
	// Beginning is the index of the restored state with which the server's log begins; 0 if it began empty.
	Beginning uint64 `json:"beginning,omitempty"`
	// Release is the name of the server's release, and NewestLevel the newest feature level that it knows. Level is the one for which
	// its data directory is marked.
	Release     string `json:"release,omitempty"`
	NewestLevel uint64 `json:"newest_level,omitempty"`
	Level       uint64 `json:"level,omitempty"`
	// ReadIndex is set if the server answers the question of package readindex.
	ReadIndex bool `json:"read_index,omitempty"`
	// Sync is how long the server currently takes to sync its log. Zero: unknown.
	Sync time.Duration `json:"sync_ns,omitempty"`
	// LeaderRank is the server's position among the preferred leaders, from 1. It is zero if the
	// server is not preferred, or currently not fit to lead.
	LeaderRank uint `json:"leader_rank,omitempty"`
	// Report is what the server says about its health; see package health.
	Report []byte `json:"report,omitempty"`
}

// Dispute is a server's list of first members that differs from another one's.
type Dispute struct {
	Replica  uint64            `json:"replica"`
	Founders map[uint64]string `json:"founders"`
	// Reported is set if this server heard of the list from a third one. It is not passed on again: otherwise servers that are
	// restarted in a loop would report it to each other for ever, also after the lists were corrected.
	Reported bool `json:"reported,omitempty"`
}

// Marshal returns the info as JSON.
func (i *Info) Marshal() []byte {
	text, err := json.Marshal(i)
	if err != nil {
		panic(err) // none of the fields can fail
	}
	return text
}

// releaseMax bounds the name of a release, in bytes.
const releaseMax = 100

// ReleaseName returns the name of a release as an [Info] can have it: of bounded length, without characters that cannot be printed.
func ReleaseName(name string) string {
	name = strings.Map(func(r rune) rune {
		if r == unicode.ReplacementChar || !unicode.IsPrint(r) {
			return -1
		}
		return r
	}, name)
	for len(name) > releaseMax {
		_, last := utf8.DecodeLastRuneInString(name)
		name = name[:len(name)-last]
	}
	return name
}

// DecodeInfo reads what [Info.Marshal] has written. All addresses in it are valid, and the release can be printed.
func DecodeInfo(b []byte) (*Info, error) {
	i := new(Info)
	if err := json.Unmarshal(b, i); err != nil {
		return nil, fmt.Errorf("malformed server description: %w", err)
	}
	if len(i.Founders) == 0 {
		i.Founders = nil // as if it was left out
	}
	if len(i.Servers) == 0 {
		i.Servers = nil
	}
	if len(i.Report) == 0 {
		i.Report = nil
	}
	if i.Release != ReleaseName(i.Release) {
		return nil, fmt.Errorf("invalid release %.100q in server description", i.Release)
	}
	addrs := slices.Collect(maps.Values(i.Founders))
	if i.Dispute != nil {
		addrs = slices.AppendSeq(addrs, maps.Values(i.Dispute.Founders))
	}
	if i.KnownAt != "" {
		addrs = append(addrs, i.KnownAt)
	}
	for _, addr := range append(addrs, i.RaftAddr) {
		if !raftaddr.Valid(addr) {
			return nil, fmt.Errorf("invalid address %.100q in server description", addr)
		}
	}
	return i, addressbook.Check(i.Servers)
}

// FormatMembers writes a list of members as --members takes it.
func FormatMembers(members map[uint64]string) string {
	var parts []string
	for _, id := range slices.Sorted(maps.Keys(members)) {
		parts = append(parts, fmt.Sprintf("%d=%s", id, members[id]))
	}
	return strings.Join(parts, ",")
}
