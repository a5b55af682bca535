package state

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"

	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/wire"
)

// Level is a cluster's feature level, which determines how entries are applied. An entry raises it.
type Level = feature.Level

// The levels at which a server serves clients. Lower ones are only replayed; see package feature.
const (
	LevelFloor  = feature.Floor
	LevelNewest = feature.Newest
)

// FloorRelease is the release whose newest level is [LevelFloor].
const FloorRelease = feature.FloorRelease

// LevelChanges tells operators what [LevelNewest] changes.
const LevelChanges = feature.Changes

func (s *State) has(change Level) bool { return s.level.Rules().Has(change) }

// ClusterID is a cluster's random, unique ID. It is zero below [feature.Identity].
type ClusterID [16]byte

// String returns the ID in hexadecimal, or "" if it is zero.
func (id ClusterID) String() string {
	if id == (ClusterID{}) {
		return ""
	}
	return hex.EncodeToString(id[:])
}

// short returns 32 bits of the ID. They come from its second half, so they change on a restore.
func (id ClusterID) short() uint32 { return binary.BigEndian.Uint32(id[len(id)/2:]) }

// Level returns the feature level of the cluster.
func (s *State) Level() Level { return s.level }

// IsNew reports whether the cluster has neither reached [feature.Founded] nor applied a transaction.
func (s *State) IsNew() bool { return !s.has(feature.Founded) && s.zxid == 0 }

// MayHaveHistory reports whether the change history may follow the state in a snapshot.
func (s *State) MayHaveHistory() bool { return s.has(feature.History) }

// Cluster returns the identity of the cluster.
func (s *State) Cluster() ClusterID { return s.cluster }

// raise raises the level, unless it has changed since the command was proposed. If this release
// does not support the new level, the server must exit.
func (s *State) raise(from, to Level, cluster ClusterID) {
	if from != s.level || to <= from {
		return
	}
	if to > LevelNewest {
		s.effects = append(s.effects, Effect{Kind: Unsupported, Detail: unsupported(to)})
		return
	}
	s.level = to
	if from < feature.Breaks {
		s.forgetDeletions("/")
	}
	if from < feature.WatchableHeads && to >= feature.Heads {
		s.startHeads()
	}
	if to >= feature.ExactDeletes {
		s.reapedQueues = reapedQueues{}
	}
	if from < feature.Roles && to >= feature.Roles {
		s.tree.AssignRoles()
	}
	if from < feature.DNSRole && to >= feature.DNSRole {
		s.keepPublishing()
	}
	if from < feature.Identity {
		s.cluster = cluster
	}
	s.effects = append(s.effects, Effect{Kind: Raised})
}

// refoundCluster assigns a new ID to a cluster that starts from this state. It keeps the first half
// of the old ID, so that clients recognize the successor ([wire.Cluster.Related]). The ID is
// derived from the state, so all initial members agree on it.
func (s *State) refoundCluster() {
	if s.has(feature.Identity) {
		sum := sha256.Sum256(wire.AppendUint(s.cluster[:], s.Digest()))
		copy(s.cluster[len(s.cluster)/2:], sum[:])
	}
}

func unsupported(level Level) string {
	return fmt.Sprintf("the cluster has feature level %d, and this release knows levels 1 to %d: run a newer release", level, LevelNewest)
}

// decodeCluster reads a cluster ID. It fails d if the length is wrong.
func decodeCluster(d *wire.Decoder) (id ClusterID) {
	if n := copy(id[:], d.Bytes()); n != len(id) && d.Err() == nil {
		d.Fail("a cluster's identity of the wrong length")
	}
	return id
}
