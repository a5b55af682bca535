package migration

import (
	"fmt"
	"strconv"
	"strings"
)

// NextStep tells the operator what to do next. It is empty once the migration is complete.
func (s *State) NextStep() string {
	switch s.Phase {
	case None:
		return ""
	case Serving:
		if left := s.Names(func(m Member) bool { return !m.Gone() }); left != "" {
			return "retire and stop ZooKeeper " + left
		}
		return ""
	case Frozen:
		return "clients are waiting: run coxswain zookeeper hand-back beside every member, or coxswain zookeeper abort to resume serving"
	case HandedBack:
		return "on every machine, let coxswain zookeeper hand-back finish and start ZooKeeper; then stop coxswain"
	case Aborted:
		return "on every retired machine, run coxswain zookeeper abort and start ZooKeeper; then stop coxswain"
	}
	return s.nextStepToSwitch()
}

func (s *State) nextStepToSwitch() string {
	source := s.Member(s.Source)
	unverified := s.Names(func(m Member) bool { return !m.Verified && !m.Dead })
	stopping := s.Names(func(m Member) bool { return m.Retired && !m.Gone() && m.ID != s.Source })
	spare := s.Names(func(m Member) bool { return m.Voter && !m.Retired && !m.Dead && s.Allows(Retire, m.ID) })
	switch {
	case s.Paused() && !source.Gone():
		return s.nextStepWithoutQuorum()
	case unverified != "":
		return "make sure that ZooKeeper and coxswain serve --take-over both run on " + unverified + "; if they do, see coxswain's log there"
	case s.Phase == Waiting:
		return "run coxswain zookeeper follow beside the ZooKeeper leader"
	case source.Dead:
		return "the source is lost: run coxswain zookeeper abort"
	case source.Condition == Fenced && s.Phase != Armed:
		return "the source stopped while the take-over was not armed: run coxswain zookeeper abort"
	case source.Condition == Fenced && !s.all(Member.Silent):
		return "clients are waiting for ZooKeeper to stop serving; if this persists, retire and stop " +
			s.Names(func(m Member) bool { return !m.Silent() })
	case source.Condition == Fenced, s.Phase == Copying, s.Allows(Arm, s.Source):
		return fmt.Sprintf("wait for coxswain zookeeper follow on member %d", s.Source)
	case s.Phase == Armed && source.Retired:
		return fmt.Sprintf("stop ZooKeeper member %d to switch", s.Source)
	case s.Phase == Armed:
		return fmt.Sprintf("retire and stop ZooKeeper member %d to switch", s.Source)
	case stopping != "":
		return "stop ZooKeeper " + stopping
	case spare != "":
		return "retire and stop one ZooKeeper that is not the leader (choose from " + spare + ")"
	}
	return "wait until ZooKeeper has a quorum"
}

func (s *State) nextStepWithoutQuorum() string {
	const waiting = "clients are waiting, because ZooKeeper has no quorum: "
	restart := "make sure that it runs on " + s.Names(func(m Member) bool { return m.Voter && !m.Retired && !m.Dead })
	switch {
	case s.Phase == Armed && s.Member(s.Source).Retired:
		return fmt.Sprintf("%sstop member %d to switch", waiting, s.Source)
	case s.Phase == Armed:
		return fmt.Sprintf("%sretire and stop member %d to switch, or %s", waiting, s.Source, restart)
	case s.quorum(func(m Member) bool { return !m.Retired && !m.Dead }):
		return waiting + restart
	}
	return waiting + "run coxswain zookeeper abort, unless the take-over arms"
}

// Names lists the matching members, as in "members 1, 3". It is empty if there are none.
func (s *State) Names(match func(Member) bool) string {
	var ids []string
	for _, m := range s.Members {
		if match(m) {
			ids = append(ids, strconv.FormatUint(m.ID, 10))
		}
	}
	switch len(ids) {
	case 0:
		return ""
	case 1:
		return "member " + ids[0]
	}
	return "members " + strings.Join(ids, ", ")
}
