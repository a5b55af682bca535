package clientcerts

import (
	"bytes"
	"crypto/x509"
	"errors"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"
)

const day = 24 * time.Hour

func host(n int) net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, byte(n>>8), byte(n))} }

func issue(lifetime time.Duration) [][]*x509.Certificate {
	return [][]*x509.Certificate{{{RawSubject: []byte("app"), NotBefore: time.Now(), NotAfter: time.Now().Add(lifetime)}}}
}

// Clients of one user share hosts and move between servers. Some renew after two thirds of the lifetime.
func TestTrackerReportsExactlyTheClientsThatDoNotRenew(t *testing.T) {
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			servers := []*Tracker{NewTracker(zerolog.Nop(), nil), NewTracker(zerolog.Nop(), nil)}
			var chains [4][][]*x509.Certificate
			var closed [len(chains)]func()
			neglects := seed%2 == 0 // client 0
			for hour := range 100 {
				for i := range chains {
					renews := hour == 0 || hour%20 == 0 && !(neglects && i == 0)
					if renews {
						chains[i] = issue(30 * time.Hour)
					}
					if renews || random.IntN(3) == 0 {
						if hour > 0 {
							closed[i]()
						}
						closed[i] = servers[random.IntN(2)].Opened(host(i%2), chains[i])
					}
				}
				got := slices.Concat(servers[0].Expiring(time.Now()), servers[1].Expiring(time.Now()))
				if want := neglects && hour >= 24; len(got) > 0 != want {
					t.Fatalf("seed %d, hour %d: got %v, want a report: %t", seed, hour, got, want)
				}
				time.Sleep(time.Hour) // virtual
			}
		})
	}
}

// Short-lived programs share hosts and a subject, and only some renew. A host is reported if the
// latest program to connect from it presented the old certificate, within the warning period.
func TestTrackerReportsShortLivedClientsThatDoNotRenew(t *testing.T) {
	const lifetime, renewal, warning = 100, 66, 80 // hours
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			tracker, old := NewTracker(zerolog.Nop(), nil), issue(lifetime*time.Hour)
			current := old
			want := map[string]bool{}
			for hour := range lifetime {
				if hour == renewal {
					current = issue(lifetime * time.Hour)
				}
				for range random.IntN(6) { // several programs run between two reports
					from, neglects := host(random.IntN(2)), random.IntN(2) == 0
					chains := current
					if neglects {
						chains = old
					}
					tracker.Opened(from, chains)()
					ip := from.(*net.TCPAddr).IP.String()
					delete(want, ip)
					if neglects && hour >= warning {
						want[ip] = true
					}
				}
				var got []string
				for _, use := range tracker.Expiring(time.Now()) {
					got = append(got, use.Host)
				}
				slices.Sort(got)
				if !slices.Equal(got, slices.Sorted(maps.Keys(want))) {
					t.Fatalf("seed %d, hour %d: reported hosts %v, want %v", seed, hour, got, want)
				}
				time.Sleep(time.Hour) // virtual
			}
		})
	}
}

func TestTrackerRemembersAJobUntilItRenews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker, old := NewTracker(zerolog.Nop(), nil), issue(365*day)
		expect := func(when string, want int) {
			t.Helper()
			if got := tracker.Expiring(time.Now()); len(got) != want || len(tracker.holders) != want {
				t.Fatalf("%s: %d reports and %d holders, want %d", when, len(got), len(tracker.holders), want)
			}
		}
		time.Sleep(340 * day)
		tracker.Opened(host(1), old)()
		time.Sleep(day)
		tracker.Opened(host(2), issue(365*day))()
		expect("after another host has renewed", 1)
		tracker.Opened(host(1), issue(365*day))()
		expect("after its own host has renewed", 0)
		for i := range holdersMax + 5 {
			tracker.Opened(host(i), old)()
		}
		expect("at the limit", holdersMax)
		time.Sleep(2 * day)
		expect("after the jobs have stopped", 0)
	})
}

func TestTrackerReportsAnExpiringIssuer(t *testing.T) {
	tracker, chains, ca := NewTracker(zerolog.Nop(), nil), issue(365*day), issue(10 * day)[0][0]
	ca.Subject.CommonName = "intermediate"
	chains[0] = append(chains[0], ca)
	defer tracker.Opened(host(1), chains)()
	if got := tracker.Expiring(time.Now().Add(9 * day)); len(got) != 1 || got[0].CA != "CN=intermediate" {
		t.Errorf("got %+v", got)
	}
}

func TestTrackerCountsEveryFailureAndLogsFew(t *testing.T) {
	var log bytes.Buffer
	count := 0
	tracker := NewTracker(zerolog.New(&log), func() { count++ })
	for range 50 {
		tracker.Failed("HTTP", host(1), errors.New("two\nlines"))
	}
	tracker.Failed("etcd", host(1), errors.New("another"))
	if lines := strings.Count(log.String(), "\n"); count != 51 || lines != logBurst+1 {
		t.Errorf("counted %d failures and logged %d lines", count, lines)
	}
}
