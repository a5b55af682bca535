package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
)

// ChecksumAnnotation is the StatefulSet annotation that ties a [Rollout] to one revision of the
// chart. After an upgrade it changes, so the previous rollout pod stops replacing pods. If the new
// image cannot start, the new rollout pod fails and no server is given that image.
const ChecksumAnnotation = "coxswain.io/checksum"

// settleTime is how long it must have been safe to replace a pod before the rollout does so. It is
// long enough for an election to finish, for stale readiness to be corrected, and for the clients
// of the previously replaced pod to reconnect.
const settleTime = 10 * time.Second

// Rollout replaces the pods of an OnDelete StatefulSet that are not at its latest revision.
type Rollout struct {
	set      *Set
	checksum string
	pending  atomic.Pointer[string] // what remains to be done; empty when complete
	warnings changeLog
}

// Rollout returns a rollout that acts while the StatefulSet's [ChecksumAnnotation] is checksum.
func (s *Set) Rollout(checksum string) *Rollout {
	r := &Rollout{set: s, checksum: checksum, warnings: changeLog{log: s.log}}
	r.pending.Store(new("starting"))
	return r
}

// ServeHTTP is a readiness probe that succeeds while the rollout is complete.
func (r *Rollout) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	if pending := *r.pending.Load(); pending != "" {
		http.Error(w, pending, http.StatusServiceUnavailable)
	}
}

// Run replaces outdated pods until ctx is done.
func (r *Rollout) Run(ctx context.Context) {
	progress := changeLog{log: r.set.log}
	var planned podState
	var since time.Time
	for {
		n, pod, err := r.plan(ctx)
		if pod != planned {
			planned, since = pod, time.Now()
		}
		if n != 0 && time.Since(since) >= settleTime {
			err = r.set.replace(ctx, n, pod)
		}
		pending, message := "", "all servers are up to date and healthy"
		if err != nil {
			pending = "waiting: " + err.Error()
		} else if n != 0 {
			pending = "replacing pod " + r.set.podName(n)
		}
		if pending != "" {
			message = pending
		}
		r.pending.Store(&pending)
		progress.print(zerolog.InfoLevel, message)
		if sleep.For(ctx, pollEvery) != nil {
			return
		}
	}
}

// plan observes Kubernetes and the cluster, and returns the result of [nextReplacement]. If the
// cluster has a leader, it also records that the cluster was formed.
func (r *Rollout) plan(ctx context.Context) (int, podState, error) {
	set, err := r.set.statefulSet(ctx)
	if err != nil {
		return 0, podState{}, err
	}
	if set.Metadata.Annotations[ChecksumAnnotation] != r.checksum || set.Status.ObservedGeneration < set.Metadata.Generation {
		return 0, podState{}, errors.New("the StatefulSet is being updated")
	}
	pods, err := r.set.pods(ctx)
	if err != nil {
		return 0, podState{}, err
	}
	all, unreachable := r.observe(ctx, pods)
	if all != nil {
		// Only warn if this fails. A missing ConfigMap must not block a rollout.
		if err := r.set.recordFormed(ctx); err != nil && ctx.Err() == nil {
			r.warnings.print(zerolog.WarnLevel, "cannot record that the cluster was formed, so losing all volumes may start an empty one: "+err.Error())
		}
	}
	n, err := nextReplacement(set.Spec.Replicas, set.Status.UpdateRevision, pods, all)
	if errors.Is(err, errNoLeader) && unreachable != nil {
		err = fmt.Errorf("%w: %w", err, unreachable)
	}
	return n, pods[n], err
}

// observe returns the membership from the first ready pod whose server knows a leader.
func (r *Rollout) observe(ctx context.Context, pods map[int]podState) (_ members, err error) {
	for _, n := range slices.Sorted(maps.Keys(pods)) {
		if !pods[n].ready {
			continue
		}
		var cluster health.Cluster
		if err = r.set.admin(ctx, n, "/cluster", &cluster); err == nil && cluster.Leader != 0 {
			return r.set.members(cluster), nil
		}
	}
	return nil, err
}

var errNoLeader = errors.New("no server reports a leader")

// nextReplacement returns the ordinal of the pod to replace now, or the reason to wait, or neither
// if the rollout is complete. all is nil if no server reports a leader.
func nextReplacement(replicas int, revision string, pods map[int]podState, all members) (int, error) {
	var outdated []int
	for n := replicas; n > 0; n-- {
		if pod, exists := pods[n]; exists && !pod.terminating && pod.revision != revision {
			outdated = append(outdated, n)
		}
	}
	if n := brokenPod(outdated, revision, pods, all); n != 0 {
		return n, nil
	}
	if err := checkSettled(replicas, pods, all); err != nil || len(outdated) == 0 {
		return 0, err
	}
	n := outdated[0]
	if all.at(n).leads && len(outdated) > 1 {
		// Replace the leader last, so that leadership is transferred only once.
		n = outdated[1]
	}
	if others, _ := all.votersExcept(n); others == 1 && all.at(n).votes {
		return 0, errors.New("restarting one of two voters would lose the quorum; scale to one or three")
	}
	return n, nil
}

// brokenPod returns the ordinal of an outdated pod that is not ready and that the quorum does not
// need, or 0. Such a pod is replaced without waiting for the cluster to be healthy, because
// otherwise a bad revision could never be reverted.
func brokenPod(outdated []int, revision string, pods map[int]podState, all members) int {
	serving := slices.ContainsFunc(slices.Collect(maps.Values(pods)), func(p podState) bool { return p.ready })
	for _, pod := range pods {
		// Replace nothing while a pod with the new revision is failing. That revision may be the
		// bad one, and the outdated pod may be about to recover.
		if pod.revision == revision && (!pod.running || serving && !pod.ready) {
			return 0
		}
	}
	for _, n := range outdated {
		m := all.at(n)
		others, healthy := all.votersExcept(n)
		spare := !m.votes || !m.responds || healthy > (others+1)/2
		if !pods[n].ready && (!serving || all != nil && spare) {
			return n
		}
	}
	return 0
}

// checkSettled returns an error unless the pods and members match the replica count and are healthy.
func checkSettled(replicas int, pods map[int]podState, all members) error {
	for n := 1; n <= replicasMax; n++ {
		switch pod, exists := pods[n]; {
		case pod.terminating || exists && n > replicas:
			return fmt.Errorf("pod %d is terminating", n)
		case n <= replicas && !pod.ready:
			return fmt.Errorf("pod %d is not ready", n)
		}
	}
	if replicas > replicasMax {
		return fmt.Errorf("the StatefulSet has %d replicas, but the limit is %d", replicas, replicasMax)
	}
	if replicas > 0 && all == nil {
		return errNoLeader
	}
	for _, m := range all {
		if m.ordinal > replicas {
			return fmt.Errorf("server %d is still a member, but its pod %d is gone; if this persists, scale back up or run coxswain members remove %[1]d", m.id, m.ordinal)
		}
		if !m.healthy && (m.votes || m.ordinal != 0) {
			return fmt.Errorf("server %d is not healthy", m.id)
		}
	}
	for n := 1; n <= replicas; n++ {
		if !all.at(n).votes {
			return fmt.Errorf("pod %d is not a voter", n)
		}
	}
	return nil
}
