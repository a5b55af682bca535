package gateway

import (
	"context"
	"errors"
	"reflect"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
)

// holdsMax limits the holds that one renewal can ask about.
const holdsMax = 10_000

// renewalJSON is the optional body of PUT /v1/session.
type renewalJSON struct {
	Holds []string `json:"holds"` // holds to check; the response lists the lost ones
}

// lostHolds returns the holds in texts that have been lost. If all are still held, it waits up to
// the request's wait parameter for one to be lost.
func (r *request) lostHolds(texts []string) ([]string, error) {
	if len(texts) > holdsMax {
		return nil, problem.BadRequest("holds: the limit is %d", holdsMax)
	}
	holds := make([]hold, len(texts))
	for i, text := range texts {
		var err error
		if holds[i], err = parseHold(text); err != nil || text == "" {
			return nil, problem.BadRequest("holds: %q is not a hold, such as /locks/a/lock-0000000001@0x1f", text)
		}
	}
	w, err := r.beginWait()
	if err != nil {
		return nil, err
	}
	defer w.end()
	// Watches are kept between iterations, so each later iteration rechecks only the hold whose
	// watch fired.
	watches := make([]*client.Watch, len(holds))
	defer func() {
		for _, watch := range watches {
			if watch != nil {
				watch.Close()
			}
		}
	}()
	for {
		lost := []string{}
		for i, h := range holds {
			if watches[i] != nil {
				continue
			}
			options := []client.ReadOption{client.AtLevel(client.Session)}
			if w.waits {
				options = append(options, client.WithWatch(&watches[i]))
			}
			stat, _, err := w.client.Exists(r.ctx, h.path, options...)
			// A hold that the caller may no longer read cannot be verified, so it counts as lost.
			if err != nil && !errors.Is(err, client.ErrNoAuth) {
				return nil, w.interrupted(err, err)
			}
			if stat.Czxid != h.fence {
				lost = append(lost, texts[i])
			}
		}
		if len(lost) > 0 || !w.waits || !awaitAny(w.ctx, watches) {
			return lost, nil
		}
	}
}

// awaitAny waits until one of watches fires or fails, and sets that element to nil. It returns
// false if ctx is done first.
func awaitAny(ctx context.Context, watches []*client.Watch) bool {
	cases := make([]reflect.SelectCase, 0, len(watches)+1)
	for _, w := range watches {
		cases = append(cases, reflect.SelectCase{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(w.C())})
	}
	chosen, _, _ := reflect.Select(append(cases, reflect.SelectCase{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(ctx.Done())}))
	if chosen < len(watches) {
		watches[chosen] = nil
	}
	return chosen < len(watches)
}
