package kubernetes

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"time"

	"github.com/rs/zerolog"
)

// DelayStop forwards stop signals to the returned channel, but holds the first one back if the pod
// is being removed by a scale-down. The server then keeps voting until the leader removes it from
// the cluster, which makes it exit. A second signal ends the delay.
func (p *Pod) DelayStop(ctx context.Context, s Server, signals <-chan os.Signal) chan os.Signal {
	delayed := make(chan os.Signal, cap(signals))
	go func() {
		for first := true; ; first = false {
			select {
			case <-ctx.Done():
				return
			case signal := <-signals:
				if first {
					p.awaitDeparture(ctx, s, signals)
				}
				select {
				case delayed <- signal:
				default: // the server is stopping already
				}
			}
		}
	}()
	return delayed
}

// apiPatience is how long a stopping server retries an unavailable API server before it assumes an
// ordinary restart. It is also how long a server that is being removed by a scale-down retries
// after a 401 or 403 before it assumes that the Helm release was uninstalled.
const apiPatience = 15 * time.Second

func (p *Pod) awaitDeparture(ctx context.Context, s Server, signals <-chan os.Signal) {
	progress, began, wasSurplus := changeLog{log: p.set.log}, time.Now(), false
	notRefused := began
	for {
		set, err := p.set.statefulSet(ctx)
		replicas := set.Spec.Replicas
		// A 401 or 403 does not prove that the release was uninstalled. It also occurs while the
		// API server starts or a role is being replaced.
		refused := hasStatus(err, http.StatusUnauthorized, http.StatusForbidden)
		if !refused {
			notRefused = time.Now()
		}
		switch {
		case hasStatus(err, http.StatusNotFound), refused && (!wasSurplus || time.Since(notRefused) > apiPatience):
			return // the release is being uninstalled
		case errors.Is(err, fs.ErrNotExist):
			return // the pod has no service account, so retrying cannot help
		case err != nil:
			progress.print(zerolog.WarnLevel, "delaying the shutdown: "+err.Error())
			if !wasSurplus && time.Since(began) > apiPatience {
				return
			}
		case replicas == 0 || set.Metadata.DeletionTimestamp != "":
			return
		case p.ordinal > replicas:
			wasSurplus = true
			progress.print(zerolog.InfoLevel, "the StatefulSet has shrunk; serving until the leader has removed this server")
		case !wasSurplus:
			return
		default:
			progress.print(zerolog.InfoLevel, "the StatefulSet has grown again; restarting when the other servers are healthy")
			pods, err := p.set.pods(ctx)
			if err == nil && mayRestart(p.ordinal, pods, p.set.members(s.Cluster(ctx))) {
				return
			}
		}
		select {
		case <-time.After(pollEvery):
		case <-signals:
			return
		case <-ctx.Done():
			return
		}
	}
}

// mayRestart reports whether terminating pod n may stop now, after a scale-down was reverted.
// Kubernetes cannot cancel a pod's deletion, so the affected pods restart one at a time, from the
// highest ordinal down.
func mayRestart(n int, pods map[int]podState, all members) bool {
	for _, m := range all {
		if pod := pods[m.ordinal]; m.votes && m.ordinal > n && (pod.terminating || !pod.ready) {
			return false
		}
	}
	voters, healthy := all.votersExcept(n)
	return healthy == voters
}
