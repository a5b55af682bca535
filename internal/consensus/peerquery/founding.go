package peerquery

import "maps"

// Stage is a server's progress in bootstrapping a cluster; see the package comment.
type Stage uint8

// The stages. Their values are sent to peers in an [Info].
const (
	StageAsking   Stage = iota // not every member has answered yet
	StageFound                 // all have responded; the list holds their advertised addresses
	StageRecorded              // the list is on disk
	StageRunning
)

// Founding is a server's immutable view of the cluster that it bootstraps.
type Founding struct {
	Replica uint64
	Members map[uint64]string // Raft addresses by replica ID, including this replica
	Stage   Stage
	Same    func(a, b string) bool // whether two addresses lead to the same server
}

// Compare compares the member list with a peer's. It returns a reason to query the peer again, a
// conflicting list, or neither.
func (f *Founding) Compare(id uint64, info *Info) (again string, other *Dispute) {
	switch {
	case len(info.Founders) == 0 && info.Stage < StageRunning:
		return "it was started with --join, but is in this server's initial member list", nil
	case len(info.Founders) == 0:
		return "", nil // the peer joined the running cluster later
	case !maps.EqualFunc(f.Members, info.Founders, func(string, string) bool { return true }):
		return "", &Dispute{Replica: id, Founders: info.Founders}
	case info.Dispute != nil && maps.EqualFunc(f.Members, info.Dispute.Founders, f.Same):
		return "", &Dispute{Replica: id, Founders: info.Founders}
	case info.Dispute != nil && !info.Dispute.Reported:
		return "", &Dispute{Replica: info.Dispute.Replica, Founders: info.Dispute.Founders, Reported: true}
	case f.Stage == StageAsking:
		return "", nil
	case info.Stage < StageFound:
		return "it has not reached every server of its list yet", nil
	case !maps.EqualFunc(f.Members, info.Founders, f.Same):
		return "", &Dispute{Replica: id, Founders: info.Founders}
	case info.Stage < f.Stage:
		return "it has not finished comparing the lists of members yet", nil
	}
	return "", nil
}

// MayFollow reports whether this server may start without waiting for the remaining members,
// because info shows that another initial member is already running. [Founding.Compare] must have
// found no conflict.
func (f *Founding) MayFollow(info *Info) bool {
	return f.Stage == StageRecorded && info.Stage == StageRunning && len(info.Founders) > 0
}
