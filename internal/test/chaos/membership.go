package chaos

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/contract"
	"github.com/coxswain-io/coxswain/internal/test/process"
)

// membershipRetry separates attempts at a membership change, which fails without a quorum.
const membershipRetry = 500 * time.Millisecond

// cycleSpare starts the spare server under a new id, adds it as an observer, promotes it and
// removes it.
func (r *run) cycleSpare(ctx context.Context, number int, seed uint64) error {
	host, _, err := net.SplitHostPort(r.spare.Client)
	if err != nil {
		return err
	}
	raft, err := contract.FreeAddrs(host, 1)
	if err != nil {
		return err
	}
	id := strconv.Itoa(number)
	stop, err := r.startSpare(id, raft[0])
	if err != nil {
		return err
	}
	defer stop()
	rng := rand.New(rand.NewPCG(seed, 0))
	for _, change := range [][]string{{"add", "--observer", id + "=" + raft[0]}, {"promote", id}, {"remove", id}} {
		if err := pass(ctx, time.Duration(rng.Int64N(int64(cmp.Or(r.Hold, holdMax))))); err != nil {
			return err
		}
		if err := r.changeMembers(ctx, change); err != nil {
			return err
		}
		r.Tell("  members %v", change)
		r.summary.Mixed["members "+change[0]]++
	}
	return nil
}

func (r *run) startSpare(id, raftAddr string) (stop func(), err error) {
	log, err := os.Create(filepath.Join(r.Dir, "server-"+id+".log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	dataDir := filepath.Join(r.Dir, id)
	args := slices.Concat(r.spare.Through, []string{
		r.Binary, "serve", "--join", "--id", id, "--data-dir", dataDir,
		"--client-addr", r.spare.Client, "--raft-addr", raftAddr, "--admin-addr", "off",
	})
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = process.Environ()
	cmd.Stdout, cmd.Stderr = log, log
	return func() {
		// A removed server exits with an error, possibly before it is killed.
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		_ = os.RemoveAll(dataDir)
	}, cmd.Start()
}

// changeMembers repeats a coxswain members command on each server in turn until it succeeds.
func (r *run) changeMembers(ctx context.Context, change []string) error {
	var failure error
	for i := 0; ; i++ {
		args := slices.Concat([]string{"members"}, change, []string{"--timeout=10s", "--data-dir", r.site.cluster.DataDir(i % r.Servers)})
		out, err := exec.CommandContext(ctx, r.Binary, args...).CombinedOutput()
		// An earlier attempt may have been applied without its response arriving.
		if err == nil || i > 0 && change[0] == "remove" && bytes.Contains(out, []byte("removed already")) {
			return nil
		}
		if ctx.Err() == nil {
			failure = fmt.Errorf("members %v: %w: %s", change, err, out)
		}
		if err := pass(ctx, membershipRetry); err != nil {
			return errors.Join(failure, err)
		}
	}
}
