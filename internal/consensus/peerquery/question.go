package peerquery

import (
	"encoding/binary"
	"fmt"
	"math"
)

// ClusterNameMax bounds the name of a cluster, in bytes.
const ClusterNameMax = 255

// WatchersQuery is a special value of [Question].Replica that asks the server to fill in
// [Info].Watchers. A release without that field responds as for any replica that is not a member.
const WatchersQuery uint64 = math.MaxUint64

// Question asks a server what it knows about a replica of a cluster.
type Question struct {
	Replica uint64
	Cluster string
}

// AppendTo appends the query to b: the replica (8 bytes, little-endian) and the cluster name.
func (q Question) AppendTo(b []byte) []byte {
	b = binary.LittleEndian.AppendUint64(b, q.Replica)
	return append(b, q.Cluster...)
}

// DecodeQuestion reads what [Question.AppendTo] has written.
func DecodeQuestion(b []byte) (Question, error) {
	if len(b) < 8 || len(b) > 8+ClusterNameMax {
		return Question{}, fmt.Errorf("malformed request of %d bytes", len(b))
	}
	return Question{Replica: binary.LittleEndian.Uint64(b), Cluster: string(b[8:])}, nil
}

// Answer is what a server knows about the replica of a [Question].
type Answer struct {
	Replica     uint64 // ID of the responding server
	Cluster     string
	FirstStart  bool // the server is in its first start
	Final       bool // the server has caught up, so HasRun is reliable and need not be asked again
	HasRun      bool // the queried replica has run before
	WaitsToJoin bool // the server waits to be added to a cluster
	Role        Role // role of the queried replica

	// Info is sent in a separate frame.
	Info *Info
}

// Role is a replica's membership status.
type Role uint8

// The roles. Their values are part of the wire format.
const (
	RoleUnknown   Role = iota // not known yet
	RoleNotMember             // never added
	RoleLearner               // added, has no vote yet
	RoleVoter                 // has a vote
	RoleRemoved               // removed; its id can never be used again
)

// Bits of the flags in an answer.
const (
	flagFirstStart = 1 << iota
	flagFinal
	flagHasRun
	flagWaitsToJoin
	flagsEnd
)

// AppendTo appends the response, without its Info, to b: the replica (8 bytes, little-endian),
// flags (1 byte), role (1 byte) and the cluster name.
func (a Answer) AppendTo(b []byte) []byte {
	b = binary.LittleEndian.AppendUint64(b, a.Replica)
	var flags byte
	for _, f := range []struct {
		on  bool
		bit byte
	}{{a.FirstStart, flagFirstStart}, {a.Final, flagFinal}, {a.HasRun, flagHasRun}, {a.WaitsToJoin, flagWaitsToJoin}} {
		if f.on {
			flags |= f.bit
		}
	}
	b = append(b, flags, byte(a.Role))
	return append(b, a.Cluster...)
}

// DecodeAnswer reads what [Answer.AppendTo] has written.
func DecodeAnswer(b []byte) (Answer, error) {
	if len(b) < 10 || len(b) > 10+ClusterNameMax || b[8] >= flagsEnd || Role(b[9]) > RoleRemoved {
		return Answer{}, fmt.Errorf("malformed response of %d bytes", len(b))
	}
	return Answer{
		Replica:     binary.LittleEndian.Uint64(b),
		Cluster:     string(b[10:]),
		FirstStart:  b[8]&flagFirstStart != 0,
		Final:       b[8]&flagFinal != 0,
		HasRun:      b[8]&flagHasRun != 0,
		WaitsToJoin: b[8]&flagWaitsToJoin != 0,
		Role:        Role(b[9]),
	}, nil
}

// Runs reports whether a comes from the given replica and cluster, after its first start.
func (a Answer) Runs(replica uint64, cluster string) bool {
	return a.Replica == replica && a.Cluster == cluster && !a.FirstStart
}
