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

	"github.com/coxswain-io/coxswain/internal/consensus/addressbook"
	"github.com/coxswain-io/coxswain/internal/consensus/raftaddr"
)

// Info is the self-description that follows a server's response. Fields may be added.
type Info struct {
	// RaftAddr is the server's address, in the spelling that all peers must use.
	RaftAddr string `json:"raft_addr"`
	// Founders are the cluster's initial members by ID. It is empty if the server joined later or
	// is waiting to join.
	Founders map[uint64]string `json:"founders,omitempty"`
	Stage    Stage             `json:"stage"`
	// Dispute is a conflicting member list that prevents this server from starting.
	Dispute *Dispute `json:"dispute,omitempty"`
	// KnownAt is the address at which this server expects the queried replica, or empty if it knows
	// none.
	KnownAt string `json:"known_at,omitempty"`
	// Servers holds the server's addresses for all members.
	Servers map[uint64]addressbook.Entry `json:"servers,omitempty"`
	// Past is what this server remembers of the queried replica's boots, votes and
	// acknowledgements. It is nil if the cluster names differ.
	Past *Past `json:"past,omitempty"`
	// Beginning is the index of the restored state that the log starts from, or 0 if it began
	// empty.
	Beginning uint64 `json:"beginning,omitempty"`
	// Recovered is set if that state was recovered from the server's own data after a quorum loss.
	Recovered bool `json:"recovered,omitempty"`
	// Release names the server's release, and NewestLevel is the highest feature level that it
	// supports. Level is the feature level recorded in its data directory.
	Release     string `json:"release,omitempty"`
	NewestLevel uint64 `json:"newest_level,omitempty"`
	Level       uint64 `json:"level,omitempty"`
	// Sync is how long the server currently takes to sync its log. Zero: unknown.
	Sync time.Duration `json:"sync_ns,omitempty"`
	// ApplyLag is how long committed entries currently wait there to be applied. Zero: unknown.
	ApplyLag time.Duration `json:"apply_lag_ns,omitempty"`
	// LeaderRank is the server's position among the preferred leaders, from 1. It is zero if the
	// server is not preferred, or currently not fit to lead.
	LeaderRank uint `json:"leader_rank,omitempty"`
	// QuorumRTT is the server's round-trip time to the nearest majority. It is zero if the server
	// is configured with a list of preferred leaders, or is currently not fit to lead.
	QuorumRTT time.Duration `json:"quorum_rtt_ns,omitempty"`
	// Unwilling is set if the server should not lead: it has damaged data, cannot accept
	// connections or has just given up leadership.
	Unwilling bool `json:"unwilling,omitempty"`
	// ChosenTerm is the latest term whose leader an operator is known to have chosen.
	ChosenTerm uint64 `json:"chosen_term,omitempty"`
	// Report is the server's health report; see package health.
	Report []byte `json:"report,omitempty"`
	// Watchers lists the clients that have watches, in response to a [WatchersQuery].
	Watchers json.RawMessage `json:"watchers,omitempty"`
}

// Dispute is a server's initial member list that conflicts with another's.
type Dispute struct {
	Replica  uint64            `json:"replica"`
	Founders map[uint64]string `json:"founders"`
	// Reported is set if the list came from a third server. Such a list is not forwarded, or
	// servers in a restart loop would pass it around forever, even after the lists were corrected.
	Reported bool `json:"reported,omitempty"`
}

// Marshal returns the info as JSON.
func (i *Info) Marshal() []byte {
	text, err := json.Marshal(i)
	if err != nil {
		panic(err) // the fields always marshal
	}
	return text
}

// releaseMax bounds the name of a release, in bytes.
const releaseMax = 100

// ReleaseName truncates name and removes unprintable characters, for use in an [Info].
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

// DecodeInfo is the inverse of [Info.Marshal]. It rejects invalid addresses and release names.
func DecodeInfo(b []byte) (*Info, error) {
	i := new(Info)
	if err := json.Unmarshal(b, i); err != nil {
		return nil, fmt.Errorf("malformed server description: %w", err)
	}
	if len(i.Founders) == 0 {
		i.Founders = nil // treat empty like omitted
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

// FormatMembers formats a member list in the syntax of --members.
func FormatMembers(members map[uint64]string) string {
	var parts []string
	for _, id := range slices.Sorted(maps.Keys(members)) {
		parts = append(parts, fmt.Sprintf("%d=%s", id, members[id]))
	}
	return strings.Join(parts, ",")
}
