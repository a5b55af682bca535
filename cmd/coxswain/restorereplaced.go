package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/rs/zerolog"
	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/service/backup"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/znode"
)

// replacedData is what a restore learns from the data that it replaces, and from the data that earlier
// restores have moved aside. It is zero if there is none.
type replacedData struct {
	zxid       znode.Zxid
	sequential string // see [state.State.FindSequential]
	rights     []*state.Rights
	counters   map[string]int64 // the highest sequence counters of sequential and of the root

	followsBackup   bool  // one of rights is known to be from after the backup
	membersQuestion error // see checkConfiguredMembers
}

func (r *replacedData) add(old *server.Survivor) {
	r.zxid = max(r.zxid, old.Zxid)
	r.sequential = cmp.Or(r.sequential, old.FindSequential())
	r.rights = append(r.rights, old.Rights())
	for _, path := range []string{"/", r.sequential} {
		r.counters[path] = max(r.counters[path], old.Counter(path))
	}
}

// suggestGap returns a multiple of usualGap that takes the counters of the backup's state st well past
// the replaced ones, which may include the gaps of earlier restores.
func (r *replacedData) suggestGap(st *state.State) int64 {
	var ahead int64
	for path, counter := range r.counters {
		if n := st.Tree().Get(path); n != nil {
			ahead = max(ahead, counter-n.Created())
		}
	}
	return min(((ahead+usualGap/2)/usualGap+1)*usualGap, state.SequenceGapMax)
}

// checkReplaced reads the data that a restore replaces, or warns if that data is unreadable. It refuses
// to create a single-server cluster while the replaced data's cluster is still running. A multi-server
// restore detects that later, when it first contacts its peers.
func checkReplaced(c *cli.Context, o *options, config server.Config) (*replacedData, error) {
	dir, r := config.DataDir, &replacedData{counters: map[string]int64{}}
	old, err := openReplaced(dir)
	if err != nil {
		fmt.Fprintf(os.Stderr, "coxswain: cannot compare fences with the data in %s; if they were higher, restore with --zxid-above (%v)\n", dir, err)
		return r, nil
	}
	defer old.Close()
	r.membersQuestion = checkConfiguredMembers(c, o, old)
	if _, open := errors.AsType[*question](r.membersQuestion); !open && r.membersQuestion != nil {
		return nil, r.membersQuestion
	}
	if len(config.Members) <= 1 && !c.Bool("force") && r.membersQuestion == nil {
		switch census := o.census(c.Context, old); {
		case census.Majority():
			return nil, fmt.Errorf("nothing was changed: the data in %s belongs to a cluster that has a majority with this server and the running ones (%s), "+
				"so there would be two clusters. Stop them first, or start this server again; --force restores anyway", dir, idsText(census.Running))
		case census.PossibleMajority():
			return nil, silentPeersError(census)
		}
	}
	r.add(old)
	return r, nil
}

// traceBack adds the data that earlier restores have moved aside, newest first, until it finds data
// whose history includes the backup. It stops at unreadable data, which may hide a revocation.
func (r *replacedData) traceBack(dir string, b backup.Header) {
	follows := func(rights *state.Rights) bool { return rights.Follows(b.Cluster, b.Zxid) }
	r.followsBackup = slices.ContainsFunc(r.rights, follows)
	for _, aside := range asidesOf(filepath.Clean(dir)) {
		if r.followsBackup || len(r.rights) == 0 {
			return
		}
		old, err := server.OpenSurvivor(aside, zerolog.Nop())
		if errors.Is(err, consensus.ErrNeverStarted) {
			continue
		} else if err != nil {
			return
		}
		r.add(old)
		r.followsBackup = slices.ContainsFunc(r.rights, follows)
		_ = old.Close() // nothing was written
	}
}
