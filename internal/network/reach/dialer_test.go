package reach

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

var errRefused = errors.New("refused")

type countedConn struct {
	net.Conn
	open *atomic.Int32
}

func (c countedConn) Close() error { c.open.Add(-1); return nil }

// A race succeeds if any address does, within one head start per address that hangs, and leaves
// only the winner open.
func TestRaceFindsAnyWorkingAddress(t *testing.T) {
	const refuses, silent, slow, works = 0, 1, 2, 3
	for seed := range uint64(500) {
		synctest.Test(t, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0))
			var open atomic.Int32
			d := &Dialer{Timeout: 2 * time.Second, Dial: func(ctx context.Context, _, addr string) (net.Conn, error) {
				switch kind, _ := strconv.Atoi(addr); kind {
				case refuses:
					return nil, errRefused
				case silent:
					<-ctx.Done()
					return nil, ctx.Err()
				case slow:
					select {
					case <-time.After(time.Second):
					case <-ctx.Done(): // it connects just as it loses
					}
				}
				open.Add(1)
				return countedConn{open: &open}, nil
			}}
			race, failures := Race{HeadStart: HeadStart}, 0
			race.Failed = func(Target, error) { failures++ }
			kinds := make([]int, 1+rng.IntN(5))
			for i := range kinds {
				kinds[i] = rng.IntN(4)
				race.Targets = append(race.Targets, Target{Server: strconv.Itoa(kinds[i]), Index: i})
			}
			began := time.Now()
			conn, winner, _ := d.Run(t.Context(), race)
			switch first := slices.Index(kinds, works); {
			case slices.Max(kinds) < slow:
				if conn != nil || failures != len(kinds) {
					t.Errorf("%v: connection %v after %d failures", kinds, conn, failures)
				}
			case conn == nil || kinds[winner.Index] < slow || open.Load() != 1:
				t.Errorf("%v: winner %+v, %d open connections", kinds, winner, open.Load())
			case first >= 0 && time.Since(began) > time.Duration(first)*HeadStart:
				t.Errorf("%v: took %v", kinds, time.Since(began))
			}
		})
	}
}

func TestSilentAddressDelaysOnlyOneDial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &Dialer{
			Lookup: func(context.Context, string) ([]string, error) { return []string{"10.0.0.1", "10.0.0.2"}, nil },
			Dial: func(ctx context.Context, _, addr string) (net.Conn, error) {
				if addr == "10.0.0.1:1" {
					<-ctx.Done()
					return nil, ctx.Err()
				}
				return countedConn{}, nil
			},
		}
		began := time.Now()
		for range 50 {
			if _, err := d.DialContext(t.Context(), "tcp", "name:1"); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(began); took > HeadStart {
			t.Errorf("50 dials took %v", took)
		}
	})
}

func TestLastGoodLookupIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		type response struct {
			after time.Duration
			ip    string
			err   error
		}
		var next atomic.Pointer[response]
		d := &Dialer{Timeout: 2 * time.Second, Lookup: func(ctx context.Context, _ string) ([]string, error) {
			r := next.Load()
			select {
			case <-time.After(r.after):
			case <-ctx.Done():
				return nil, ctx.Err()
			}
			if r.err != nil {
				return nil, r.err
			}
			return []string{r.ip}, nil
		}}
		defer d.Close()
		for _, step := range []struct {
			name string
			response
			want []string
			took time.Duration
		}{
			{"first", response{time.Second, "10.0.0.1", nil}, []string{"10.0.0.1:1"}, time.Second},
			{"moved", response{0, "10.0.0.2", nil}, []string{"10.0.0.2:1"}, 0},
			{"failed", response{0, "", errRefused}, []string{"10.0.0.2:1"}, 0},
			{"silent", response{time.Hour, "", nil}, []string{"10.0.0.2:1"}, HeadStart},
			{"slow", response{5 * time.Second, "10.0.0.3", nil}, []string{"10.0.0.2:1"}, HeadStart},
			{"after slow", response{time.Hour, "", nil}, []string{"10.0.0.3:1"}, HeadStart},
			{"deleted", response{0, "", &net.DNSError{IsNotFound: true}}, nil, 0},
		} {
			next.Store(&step.response)
			began := time.Now()
			got, err := d.Addresses(t.Context(), "name:1")
			if !slices.Equal(got, step.want) || time.Since(began) != step.took || (err == nil) != (step.err == nil) {
				t.Errorf("%s: %q after %v, error %v", step.name, got, time.Since(began), err)
			}
			time.Sleep(2 * LookupTimeout)
		}
	})
}

func TestNewDialerStartsFromTheProcessLookup(t *testing.T) {
	AwaitNames(t.Context(), "localhost:7181")
	synctest.Test(t, func(t *testing.T) {
		d := &Dialer{Timeout: 2 * time.Second, Lookup: func(ctx context.Context, _ string) ([]string, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}}
		defer d.Close()
		began := time.Now()
		if addrs, err := d.Addresses(t.Context(), "localhost:7181"); len(addrs) == 0 || time.Since(began) > HeadStart {
			t.Errorf("got %v, %v after %v", addrs, err, time.Since(began))
		}
	})
}
