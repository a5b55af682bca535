package consensus

import (
	"fmt"

	"github.com/coxswain-io/coxswain/server/consensus/peerquery"
)

// A data directory's membership overrides the settings. These checks catch the cases in which that would
// turn the servers of one configured cluster into several clusters.

// checkRestoredMembers refuses the first start of a restored directory if the settings describe a larger
// cluster. The other servers were probably restored in the same way.
func (d *dataDir) checkRestoredMembers(id *identity, c Config) error {
	starting, err := d.has(startingName)
	if err != nil || !starting || id.Beginning == 0 {
		return err
	}
	for member := range c.Members {
		if _, included := id.Members[member]; !included {
			return &Refusal{Reason: ReasonMembers, Detail: fmt.Sprintf("data directory %s was restored with the members %s, but --members is %s, "+
				"so the servers would form separate clusters: restore every server again with --replace and the same --members, "+
				"or remove --members to run the cluster as it was restored", d.path, peerquery.FormatMembers(id.Members), peerquery.FormatMembers(c.Members))}
		}
	}
	return nil
}

// checkNotSplit refuses to start a cluster that one server has founded while another of the configured
// members runs one of its own. Both listen before they ask, so they cannot miss each other.
func (l *Log) checkNotSplit(id *identity) (err error) {
	if len(id.Members) != 1 || id.Recovered {
		return nil
	}
	askRunning(l.ctx, l.transport, l.cfg.question(), l.cfg.Members, func(other uint64, a peerquery.Answer) {
		if a.Info != nil && len(a.Info.Founders) == 1 && a.Info.Founders[other] != "" && !a.Info.Recovered {
			err = &Refusal{Reason: ReasonMembers, Detail: fmt.Sprintf("--members lists server %d, but it and server %d were each started as a "+
				"cluster of one, and have separate data: keep one of them and add the other as a new server (coxswain members add), "+
				"or remove --members to run both clusters", other, id.Replica)}
		}
	})
	return err
}
