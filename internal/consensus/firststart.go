package consensus

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/consensus/raftaddr"
	"github.com/coxswain-io/coxswain/internal/consensus/transport"
)

// firstStart negotiates a replica's first start with the other members.
type firstStart struct {
	*env
	dir       *dataDir
	transport *transport.Transport

	// info holds the bootstrap progress that this replica reports to its peers. Each update stores
	// a new value instead of modifying the old one.
	info atomic.Pointer[peerquery.Info]
}

// checkAnswer evaluates a peer's response. It returns a reason to retry, a reason to abort, or
// neither.
type checkAnswer func(id uint64, addr string, a peerquery.Answer, err error) (again string, giveUp error)

// errEnough stops askMembers early without an error.
var errEnough = errors.New("enough is known")

// askMembers polls all peers until check has accepted a response from each. Accepted peers are
// still polled, because they may report a reason to abort. It logs the missing members every few
// seconds.
func (s *firstStart) askMembers(ctx context.Context, members map[uint64]string, check checkAnswer) error {
	ctx, cancel := context.WithCancel(ctx)
	var asking sync.WaitGroup
	defer asking.Wait()
	defer cancel()

	type report struct {
		member uint64
		state  string // why the member is still missing, or ""
		err    error  // a reason to abort, or nil
	}
	reports := make(chan report)
	missing := make(map[uint64]string, len(members))
	for id, addr := range members {
		if id == s.cfg.ReplicaID {
			continue
		}
		missing[id] = "not asked yet"
		asking.Go(func() {
			for pause := askEvery; ; pause = min(2*pause, askEveryMax) {
				answer, err := s.transport.Ask(ctx, addr)
				r := report{member: id}
				r.state, r.err = check(id, addr, answer, err)
				select {
				case reports <- r:
				case <-ctx.Done():
					return
				}
				if r.err != nil {
					return
				}
				if sleep.For(ctx, pause) != nil {
					return
				}
			}
		})
	}
	progress := time.NewTimer(firstStartReportAfter)
	defer progress.Stop()
	for len(missing) > 0 {
		select {
		case r := <-reports:
			if r.err != nil {
				return r.err
			}
			if _, is := missing[r.member]; is {
				missing[r.member] = r.state
			}
			if r.state == "" {
				delete(missing, r.member)
			}
		case <-progress.C:
			s.reportWaiting("first start: waiting for " + describeMissing(missing, members))
			progress.Reset(firstStartReportEvery)
		case <-ctx.Done():
			return &Refusal{Reason: ReasonInterrupted, Detail: "interrupted at the first start, while waiting for " + describeMissing(missing, members)}
		}
	}
	return nil
}

func (s *firstStart) reportWaiting(what string) {
	// Update the status before logging, so that it is available once the line appears.
	s.cfg.Waiting(what)
	s.cfg.Log.Info().Msg(what)
}

func describeMissing(missing, members map[uint64]string) string {
	var parts []string
	for _, id := range slices.Sorted(maps.Keys(missing)) {
		reason := missing[id]
		if !strings.Contains(reason, members[id]) {
			reason = members[id] + ": " + reason
		}
		parts = append(parts, fmt.Sprintf("server %d (%s)", id, reason))
	}
	return strings.Join(parts, ", ")
}

// foundCluster waits until this initial member may safely start: no peer has seen it run before,
// and all members have persisted the same member list. It writes id to disk unless recorded says
// that it is already there.
func (s *firstStart) foundCluster(id *identity, recorded bool) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	defer s.cancelOnInterrupt(cancel)()
	f := peerquery.Founding{Replica: s.cfg.ReplicaID, Members: id.Members, Same: func(a, b string) bool { return raftaddr.Same(ctx, a, b) }}
	if recorded {
		f.Stage = peerquery.StageRecorded
	}
	var mu sync.Mutex
	// own holds each member's advertised address. It is guarded by mu.
	own := map[uint64]string{f.Replica: s.cfg.RaftAddr}
	var reached sync.Map // IDs of members that responded
	check := func(id uint64, addr string, a peerquery.Answer, err error) (string, error) {
		if err != nil {
			return reachError(err), nil
		}
		reached.Store(id, nil)
		if err := s.cfg.checkPeerRelease(s.dir, a); err != nil {
			return "", err
		}
		wait, giveUp := checkMemberAnswer(ctx, s.cfg.question(), s.cfg.RaftAddr, id, addr, a)
		if s.beginning > 0 && errors.Is(giveUp, ReasonAmnesia) {
			return "", restoredAloneRefusal(f.Replica, id, addr)
		}
		if giveUp != nil {
			return "", giveUp
		}
		if a.Info.Beginning != s.beginning {
			return "", otherBackupRefusal(id, addr)
		}
		again, other := f.Compare(id, a.Info)
		if other != nil {
			return "", s.disputed(&f, other)
		}
		if wait != "" {
			return wait, nil
		}
		if again == "" && f.MayFollow(a.Info) {
			return "", errEnough
		}
		if again == "" && f.Stage == peerquery.StageAsking {
			addr, err := s.transport.OwnAddr(ctx, addr, a)
			if err != nil {
				return err.Error(), nil
			}
			mu.Lock()
			own[id] = addr
			mu.Unlock()
		}
		return again, nil
	}
	for ; f.Stage < peerquery.StageRunning; f.Stage++ {
		s.publish(f.Members, f.Stage)
		if err := s.askMembers(ctx, f.Members, check); err != nil && err != errEnough {
			return s.warnOthers(ctx, &f, &reached, err)
		}
		switch f.Stage {
		case peerquery.StageAsking:
			f.Members = own
			s.transport.SetMembers(own)
		case peerquery.StageFound:
			id.Members = f.Members
			if err := s.dir.writeIdentity(*id); err != nil {
				return err
			}
		}
	}
	return nil
}

// publish sets the initial member list and the stage reported to peers.
func (s *firstStart) publish(members map[uint64]string, stage peerquery.Stage) {
	s.info.Store(&peerquery.Info{RaftAddr: s.cfg.RaftAddr, Founders: members, Stage: stage, Beginning: s.beginning, Recovered: s.recovered})
}

// disputed returns the error for a peer whose initial member list conflicts with this server's. It
// also adds that list to this server's later responses, so that the other peers learn of the
// conflict.
func (s *firstStart) disputed(f *peerquery.Founding, other *peerquery.Dispute) error {
	info := *s.info.Load()
	info.Dispute = other
	s.info.Store(&info)
	detail := fmt.Sprintf("servers were started with different lists of members. Server %d has %s, and server %d has %s. "+
		"Start all of them with the same --members; a server that is to be added to a running cluster is started with --join instead",
		f.Replica, peerquery.FormatMembers(f.Members), other.Replica, peerquery.FormatMembers(other.Founders))
	if f.Stage == peerquery.StageRecorded {
		detail += fmt.Sprintf(". Server %d keeps its list: if the other one is right, and none of these servers has ever served a client, "+
			"empty their data directories first", f.Replica)
	}
	return &Refusal{Reason: ReasonMembers, Detail: detail}
}

// warnOthers returns err. If err is a member list conflict, it first waits until the peers have
// learned of the conflict, because they would otherwise wait for this server forever. It also waits
// a while for peers that have never responded, which may still be starting.
func (s *firstStart) warnOthers(ctx context.Context, f *peerquery.Founding, reached *sync.Map, err error) error {
	if s.info.Load().Dispute == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, disputeTimeoutMax)
	defer cancel()
	begun := time.Now()
	s.askMembers(ctx, f.Members, func(id uint64, _ string, a peerquery.Answer, err error) (string, error) {
		_, was := reached.Load(id)
		var knows bool
		switch {
		case err == nil:
			reached.Store(id, nil)
			knows = a.Info.Dispute != nil || a.Info.Stage == peerquery.StageRunning || !f.Same(a.Info.Founders[f.Replica], s.cfg.RaftAddr)
		case was:
			knows = errors.Is(err, syscall.ECONNREFUSED) // the peer has exited
		default:
			knows = time.Since(begun) > disputeTimeout
		}
		if knows {
			return "", nil
		}
		return "it has not received the conflicting list yet", nil
	})
	return err
}

// cancelOnInterrupt calls cancel when Config.Interrupt is closed, until the returned function is
// called.
func (s *firstStart) cancelOnInterrupt(cancel func()) (release func()) {
	released := make(chan struct{})
	var watching sync.WaitGroup
	watching.Go(func() {
		select {
		case <-s.cfg.Interrupt:
			cancel()
		case <-released:
		}
	})
	return func() {
		close(released)
		watching.Wait()
	}
}
