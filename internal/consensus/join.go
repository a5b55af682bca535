package consensus

import (
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/consensus/transport"
)

// awaitAddition waits until this replica is added to a cluster. It has no member list, so it
// queries each server that sends it a message. No message reaches Dragonboat meanwhile.
func (s *firstStart) awaitAddition() error {
	state := "no member has made contact yet"
	waiting := func() string {
		return fmt.Sprintf("first start: waiting to be added to a cluster: run coxswain members add %d=%s with an existing member's data directory (%s)",
			s.cfg.ReplicaID, s.cfg.RaftAddr, state)
	}
	s.reportWaiting(waiting())
	progress := time.NewTicker(firstStartReportEvery)
	defer progress.Stop()
	for {
		select {
		case caller := <-s.transport.Callers():
			again, err := checkCaller(s.cfg.question(), caller)
			if err != nil {
				return err
			}
			if again == "" {
				s.cfg.Log.Info().Uint64("from", caller.Replica).Str("addr", caller.Addr).Msg("added to the cluster: catching up")
				return nil
			}
			state = again
		case <-progress.C:
			s.reportWaiting(waiting())
		case <-s.cfg.Interrupt:
			return &Refusal{Reason: ReasonInterrupted, Detail: "interrupted while waiting to be added to a cluster: " + state}
		}
	}
}

// checkCaller evaluates the response of a server that contacted this joining replica. It returns a
// reason to keep waiting, a reason to abort, or neither. The replica may start only as a newly
// added non-voter: if it is a voter or has run before, it may have cast votes or acknowledged
// entries that its empty data directory lacks.
func checkCaller(q peerquery.Question, c transport.Caller) (again string, refusal error) {
	a := c.Answer
	switch {
	case a.Cluster != q.Cluster:
		return "", &Refusal{Reason: ReasonCluster, Detail: fmt.Sprintf("server %d at %s, which contacted this server, belongs to cluster %q, this one to %q: "+
			"correct the cluster's name, or remove this server from the other cluster", c.Replica, c.Addr, a.Cluster, q.Cluster)}
	case a.Replica != c.Replica:
		return fmt.Sprintf("server %d advertised the address %s, which belongs to server %d", c.Replica, c.Addr, a.Replica), nil
	case a.Role == peerquery.RoleRemoved:
		return "", removedRefusal(q.Replica)
	case a.HasRun || a.Role == peerquery.RoleVoter:
		return "", lostDataRefusal(a, q.Replica,
			fmt.Sprintf("If this is a new server, choose an id that was never used in the cluster of server %d at %s", c.Replica, c.Addr))
	case !a.Final || a.Role != peerquery.RoleLearner:
		return fmt.Sprintf("server %d made contact but has not yet seen this server added", c.Replica), nil
	}
	return "", nil
}
