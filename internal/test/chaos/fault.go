package chaos

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// fault is one way to hurt a cluster, once. All that is random in it was drawn when it was made.
type fault interface {
	// begin hurts, and tells what it did to whom.
	begin(ctx context.Context) (told string, err error)
	// end undoes it, as far as that is not done for all faults by site.heal.
	end(ctx context.Context) error
}

// doubtful is a fault that may come to nothing, because its victim was down or has not done what would have been hurt.
type doubtful interface {
	// happened reports whether it has hurt. It is asked right before end.
	happened() bool
}

// area is what a fault touches: no two faults of one area are on at the same time.
type area uint8

const (
	processes area = iota
	network
	disk
	clock
	everything // it is on alone
)

// Kind is a kind of fault.
type Kind struct {
	Name string
	Does string
	area area
	make func(s *site) fault
}

func (k Kind) needsNetwork() bool {
	return k.area == network || k.Name == "distant" || k.Name == "narrow" || k.Name == "silent" || k.needsNames()
}

func (k Kind) needsNames() bool { return strings.HasPrefix(k.Name, "dns") }

func (k Kind) needsVolumes() bool { return strings.HasPrefix(k.Name, "power") }

func (k Kind) needsStrace() bool {
	return slices.Contains([]string{"eio", "slowdisk", "throttled", "hung"}, k.Name)
}

// outage is the kind that lasts for outageMin at least, however short the others are.
const outage = "outage"

// Kinds are all kinds of faults.
func Kinds() []Kind {
	return []Kind{
		{"kill", "kill -9 of the leader or another server", processes, newKill},
		{"killmost", "kill -9 of a majority at once", processes, newKillMost},
		{"killall", "kill -9 of all servers at once", processes, newKillAll},
		{"pause", "SIGSTOP of the leader or another server", processes, newPause},
		{"transfer", "the leadership is handed over, again and again", processes, newTransfers},
		{"rolling", "SIGTERM and start, one server after the other", everything, newRolling},
		{"isolate", "one server is cut off from the others, and perhaps from clients", network, newIsolate},
		{"split", "a minority of the servers is cut off from the majority", network, newSplit},
		{"oneway", "packets to or from one server are lost, those in the other direction are not", network, newOneWay},
		{"bridge", "two groups of servers reach each other through one server only", network, newBridge},
		{"lossy", "packets are lost, doubled and reordered", network, newLossy},
		{"slow", "packets take long, by a narrow line or a long one", network, newSlow},
		{"flap", "one server is cut off and back, several times a second", network, newFlap},
		{outage, "one server or all of them are cut off from the others, for a minute or more", network, newOutage},
		{"power", "the leader or another server loses power", disk, newPowerLoss},
		{"powermost", "a majority loses power at once", disk, newPowerLossMost},
		{"powerall", "all servers lose power at once", disk, newPowerLossAll},
		{"eio", "fsync of one server fails", disk, newFailedSync},
		{"slowdisk", "fsync of one server or of all takes long", disk, newSlowSync},
		{"full", "the disk of one server is full", disk, newFull},
		{"overfull", "clients fill the disks of all servers, and delete what they have written", everything, newOverfull},
		{"clock", "the wall clock of one server or of all jumps", clock, newJump},
		{"distant", "long round trips between the servers; locks must hold", everything, tolerate(newDistant)},
		{"narrow", "narrow links between the servers; locks must hold", everything, tolerate(newNarrow)},
		{"throttled", "every fsync is slow; locks must hold", everything, tolerate(newThrottled)},
		{"hung", "one server's fsync hangs; locks must hold", everything, tolerate(newHung)},
		{"starved", "the servers lack CPU time; locks must hold", everything, tolerate(newStarved)},
		{"returning", "a server returns after thousands of writes; locks must hold", everything, tolerate(newReturning)},
		{"silent", "one server's address drops all packets; locks must hold", everything, tolerate(newSilent)},
		{"frozen", "one server accepts connections but never responds; locks must hold", everything, tolerate(newPause)},
		{"dnsfirst", "the first name server is silent and a server restarts; locks must hold", everything, tolerate(newFirstNameServerDown)},
		{"dnsall", "all name servers are silent and a server freezes; locks must hold", everything, tolerate(newAllNameServersDown)},
		{"dnskill", "all name servers are silent and a server is killed; locks must hold", everything, tolerate(newKillWithoutNameServers)},
	}
}

// Select returns the kinds with the given names, separated by commas; "" or "all" are all of them.
func Select(names string) ([]Kind, error) {
	all := Kinds()
	if names == "" || names == "all" {
		return all, nil
	}
	var chosen []Kind
	for name := range strings.SplitSeq(names, ",") {
		i := slices.IndexFunc(all, func(k Kind) bool { return k.Name == strings.TrimSpace(name) })
		if i < 0 {
			return nil, fmt.Errorf("there is no fault named %q", name)
		}
		chosen = append(chosen, all[i])
	}
	return chosen, nil
}
