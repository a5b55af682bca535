package nameserver_test

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/miekg/dns"

	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/ports/nameserver"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/coxswain-io/coxswain/wire"
)

func TestAnswers(t *testing.T) {
	s := start(t, 1)
	s.put(t, "web", "web-1", `{"address":"10.0.0.7:80","tags":["eu","canary"],"metadata":{"weight":"10","path":"C:\\x"}}`)
	s.put(t, "web", "web-2", `{"address":"[2001:db8::7]:8080","tags":["EU"],"health":"passing"}`)
	s.put(t, "web", "sick", `{"address":"10.0.0.9:80","tags":["us"],"health":"critical","note":"no sign of life"}`)
	s.put(t, "web", "10.0.0.7:81", `{"address":"10.0.0.7:81","tags":["web-x"]}`) // the id by default
	s.put(t, "web", "note", `this is no instance`)
	s.put(t, "db", "db-1", `{"address":"db.example.org:5432"}`)
	s.put(t, "db", "db-2", `{"address":"db.example.org:5432"}`)
	s.put(t, "www", "a", `{"address":"web.service.coxswain:80"}`)
	s.put(t, "loop", "a", `{"address":"loop.service.coxswain:80"}`)
	s.put(t, "mixed", "a", `{"address":"db.example.org:1"}`)
	s.put(t, "mixed", "b", `{"address":"10.0.0.8:2"}`)
	s.put(t, "down", "only", `{"address":"10.0.0.9:80","health":"critical"}`)
	s.put(t, "Upper", "Node-1", `{"address":"10.0.0.10:80"}`)
	s.put(t, "api.v2", "api-1", `{"address":"10.0.0.11:80"}`)
	s.put(t, "odd", "no-address", `{"address":"a b:80"}`)
	s.put(t, "odd", "other-port", `{"address":"10.0.0.12:http"}`)
	s.await(t, "other-port.odd.service.coxswain A", "10.0.0.12")

	for question, want := range map[string]string{
		"web.service.coxswain A":    "10.0.0.7",
		"web.service.coxswain AAAA": "2001:db8::7",
		"web.service.coxswain SRV": "0 1 8080 web-2.web.service.coxswain., 0 1 81 10-0-0-7-81-601ee185.web.service.coxswain., " +
			"0 10 80 web-1.web.service.coxswain.",
		"web.service.coxswain TXT":                    `"id=10.0.0.7:81" "tags=web-x", "id=web-1" "tags=eu,canary" "path=C:\\x" "weight=10", "id=web-2" "tags=EU"`,
		"web.service.coxswain MX":                     "empty",
		"WEB.Service.CoxSwain A":                      "10.0.0.7",
		"_web._tcp.service.coxswain A":                "10.0.0.7",
		"web.service.coxswain. CNAME":                 "empty",
		"eu.web.service.coxswain A":                   "10.0.0.7",
		"eu.web.service.coxswain AAAA":                "2001:db8::7",
		"_web._eu.service.coxswain AAAA":              "2001:db8::7",
		"canary.web.service.coxswain AAAA":            "empty",
		"web-1.web.service.coxswain SRV":              "0 10 80 web-1.web.service.coxswain.",
		"us.web.service.coxswain A":                   "empty",
		"sick.web.service.coxswain A":                 "empty",
		"note.web.service.coxswain A":                 "NXDOMAIN",
		"nobody.web.service.coxswain A":               "NXDOMAIN",
		"x.web-1.web.service.coxswain A":              "NXDOMAIN",
		"nobody.service.coxswain A":                   "NXDOMAIN",
		"web.coxswain A":                              "NXDOMAIN",
		"down.service.coxswain A":                     "empty",
		"service.coxswain A":                          "empty",
		"_tcp.service.coxswain A":                     "empty", // asked by resolvers that send no more of a name than needed
		"db.service.coxswain A":                       "alias of db.example.org.",
		"db.service.coxswain AAAA":                    "alias of db.example.org.",
		"db.service.coxswain SRV":                     "0 1 5432 db.example.org.",
		"_db._tcp.service.coxswain A":                 "empty",
		"www.service.coxswain A":                      "10.0.0.7, alias of web.service.coxswain.",
		"loop.service.coxswain A":                     "alias of loop.service.coxswain.",
		"mixed.service.coxswain A":                    "10.0.0.8",
		"mixed.service.coxswain AAAA":                 "empty",
		"mixed.service.coxswain SRV":                  "0 1 1 db.example.org., 0 1 2 b.mixed.service.coxswain.",
		"upper.service.coxswain A":                    "10.0.0.10",
		"node-1.upper.service.coxswain A":             "10.0.0.10",
		"api-v2-ba81b846.service.coxswain A":          "10.0.0.11",
		"odd.service.coxswain A":                      "10.0.0.12",
		"odd.service.coxswain SRV":                    "empty",
		"coxswain SOA":                                "ns.coxswain. hostmaster.coxswain. 1 3600 600 86400 1",
		"coxswain NS":                                 "ns.coxswain.",
		"ns.coxswain A":                               "127.0.0.1",
		"coxswain A":                                  "empty",
		"example.org A":                               "REFUSED",
		`web\.service.coxswain A`:                     "NXDOMAIN",
		`service\.coxswain A`:                         "REFUSED",
		". NS":                                        "REFUSED",
		"coxswain AXFR":                               "REFUSED",
		"10-0-0-7-81-601ee185.web.service.coxswain A": "10.0.0.7",
	} {
		if got := s.ask(t, question); got != want {
			t.Errorf("%s: got %s, want %s", question, got, want)
		}
	}
}

func TestTheSectionsOfAnswers(t *testing.T) {
	s := start(t, 1)
	s.put(t, "web", "web-1", `{"address":"10.0.0.7:80"}`)
	s.put(t, "web", "web-2", `{"address":"[2001:db8::7]:80"}`)
	s.await(t, "web-2.web.service.coxswain AAAA", "2001:db8::7")
	srv := s.exchange(t, "udp", new(dns.Msg).SetQuestion("web.service.coxswain.", dns.TypeSRV))
	if !srv.Authoritative || srv.RecursionAvailable || data(srv.Extra) != "10.0.0.7, 2001:db8::7" {
		t.Errorf("the addresses come with the SRV records: %v", srv)
	}
	for _, name := range []string{"nobody.service.coxswain.", "service.coxswain."} {
		nothing := s.exchange(t, "udp", new(dns.Msg).SetQuestion(name, dns.TypeA))
		if len(nothing.Ns) != 1 || nothing.Ns[0].Header().Rrtype != dns.TypeSOA || nothing.Ns[0].Header().Name != "coxswain." {
			t.Errorf("the SOA record says for how long there is nothing: %v", nothing)
		}
	}
}

// The records of 100 instances do not fit into a packet.
func TestSizes(t *testing.T) {
	s := start(t, 1)
	const instances = 100
	for i := range instances {
		s.put(t, "web", fmt.Sprint("web-", i), instance(i))
	}
	s.await(t, fmt.Sprintf("web-%d.web.service.coxswain A", instances-1), "10.0.0.99")
	for _, kind := range []uint16{dns.TypeA, dns.TypeSRV, dns.TypeTXT} {
		for _, c := range []struct {
			network   string
			edns      uint16 // 0: none
			size      int
			truncated bool
		}{{"udp", 0, 512, true}, {"udp", 512, 512, true}, {"udp", 100, 512, true}, {"udp", 1232, 1232, true}, {"udp", 16384, 8192, false}, {"tcp", 0, dns.MaxMsgSize, false}, {"tcp", 512, dns.MaxMsgSize, false}} {
			query := new(dns.Msg).SetQuestion("web.service.coxswain.", kind)
			if c.edns > 0 {
				query.SetEdns0(c.edns, false)
			}
			answer := s.exchange(t, c.network, query)
			answer.Compress = true // as it came
			packed, err := answer.Pack()
			if err != nil {
				t.Fatal(err)
			}
			if len(packed) > c.size || answer.Truncated != c.truncated || (len(answer.Answer) == instances) == c.truncated || len(answer.Answer) == 0 {
				t.Errorf("%s, %s, EDNS %d: %d bytes, %d records, truncated: %v", dns.TypeToString[kind], c.network, c.edns, len(packed), len(answer.Answer), answer.Truncated)
			}
			if (answer.IsEdns0() != nil) != (c.edns > 0) {
				t.Error("the answer has an OPT record if the query has one:", answer.IsEdns0())
			}
		}
	}
	if a, b := s.ask(t, "web.service.coxswain SRV"), s.ask(t, "web.service.coxswain SRV"); a != b {
		t.Errorf("truncated SRV responses differ:\n%s\n%s", a, b)
	}
	first := map[string]bool{}
	for range 50 {
		first[data(s.exchange(t, "udp", new(dns.Msg).SetQuestion("web.service.coxswain.", dns.TypeA)).Answer[:1])] = true
	}
	if len(first) < 10 {
		t.Errorf("the order is not random: %d different records came first in 50 answers", len(first))
	}
}

func TestInstancesComeAndGoWithTheirSessions(t *testing.T) {
	s := start(t, 1)
	s.await(t, "web.service.coxswain A", "NXDOMAIN")
	c := s.register(t, recipes.Service{Name: "web", ID: "web-1", Address: "10.0.0.7:80"})
	t.Log("found after", s.await(t, "web.service.coxswain A", "10.0.0.7"))
	if err := c.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Log("gone after", s.await(t, "web.service.coxswain A", "NXDOMAIN"))
}

func TestAnswersWithoutAQuorum(t *testing.T) {
	s := start(t, 3)
	s.put(t, "web", "web-1", `{"address":"10.0.0.7:80"}`)
	s.await(t, "web.service.coxswain A", "10.0.0.7")
	s.Partition([]int{0}, []int{1}, []int{2})
	s.CutClients(0)
	for range 100 {
		if got := s.ask(t, "web.service.coxswain A"); got != "10.0.0.7" {
			t.Fatal(got)
		}
	}
	s.Heal()
	s.put(t, "web", "web-2", `{"address":"10.0.0.8:80"}`)
	s.await(t, "web.service.coxswain A", "10.0.0.7, 10.0.0.8")
}

func TestBeforeTheServicesAreKnown(t *testing.T) {
	s := &site{dns: listen(t)}
	for question, want := range map[string]string{
		"web.service.coxswain A": "SERVFAIL", "coxswain SOA": "ns.coxswain. hostmaster.coxswain. 1 3600 600 86400 1", "example.org A": "REFUSED",
	} {
		if got := s.ask(t, question); got != want {
			t.Errorf("%s: got %s, want %s", question, got, want)
		}
	}
	var metrics strings.Builder
	s.dns.WriteMetrics(&metrics)
	if want := "coxswain_dns_answers_total{code=\"NOERROR\"} 1\ncoxswain_dns_answers_total{code=\"SERVFAIL\"} 1\ncoxswain_dns_answers_total{code=\"REFUSED\"} 1\ncoxswain_dns_current 0\n"; metrics.String() != want {
		t.Errorf("got %s", &metrics)
	}
}

// loadingSource cannot tell what is published while loading is set.
type loadingSource struct {
	nameserver.Source
	loading atomic.Bool
}

func (s *loadingSource) Published(paths []string) []bool {
	if s.loading.Load() {
		return nil
	}
	return s.Source.Published(paths)
}

func TestServicesAreNotAbsentWhileASnapshotLoads(t *testing.T) {
	cluster := servertest.Start(t, 1)
	s := &site{Cluster: cluster, client: cluster.Client(t), dns: listen(t)}
	source := &loadingSource{Source: cluster.Server(0)}
	s.put(t, "asked", "a", instance(1))
	s.put(t, "web", "a", instance(2))
	s.dns.Follow(source)
	s.await(t, "asked.service.coxswain A", "10.0.0.1")
	source.loading.Store(true)
	for name, want := range map[string]string{"asked": "10.0.0.1", "web": "SERVFAIL", "a.web": "SERVFAIL", "none": "NXDOMAIN"} {
		if got := s.ask(t, name+".service.coxswain A"); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
	source.loading.Store(false)
	s.await(t, "web.service.coxswain A", "10.0.0.2")
}

// busySource behaves like a server whose state lock a large write holds while busy is locked.
type busySource struct {
	nameserver.Source
	busy    sync.RWMutex
	waiting chan struct{}
}

func (s *busySource) Published(paths []string) []bool {
	if !s.busy.TryRLock() {
		s.waiting <- struct{}{}
		s.busy.RLock()
	}
	defer s.busy.RUnlock()
	return s.Source.Published(paths)
}

func TestKnownServicesDoNotWaitForALargeWrite(t *testing.T) {
	cluster := servertest.Start(t, 1)
	s := &site{Cluster: cluster, client: cluster.Client(t), dns: listen(t)}
	source := &busySource{Source: cluster.Server(0), waiting: make(chan struct{}, 10)}
	s.put(t, "asked", "a", instance(1))
	s.put(t, "web", "a", instance(2))
	s.dns.Follow(source)
	s.await(t, "asked.service.coxswain A", "10.0.0.1")
	source.busy.Lock()
	var first sync.WaitGroup
	first.Go(func() { s.await(t, "web.service.coxswain A", "10.0.0.2") })
	<-source.waiting
	if got := s.ask(t, "asked.service.coxswain A"); got != "10.0.0.1" {
		t.Errorf("got %s", got)
	}
	source.busy.Unlock()
	first.Wait()
}

func TestMovedServicesAreNotAbsent(t *testing.T) {
	s := start(t, 1)
	s.await(t, "web.service.coxswain A", "NXDOMAIN")
	freeze := wire.MirrorCommand{Action: wire.MirrorFreeze, Path: "/", Successor: wire.Successor{Cluster: wire.Cluster{1}, Path: "/"}}
	if err := plumbing.Mirror(t.Context(), s.client, freeze); err != nil {
		t.Fatal(err)
	}
	records, err := plumbing.Mirrors(t.Context(), s.client, "/")
	if err != nil {
		t.Fatal(err)
	}
	if err := plumbing.Mirror(t.Context(), s.client, wire.MirrorCommand{Action: wire.MirrorSupersede, Path: "/", Settled: records[0].Settled}); err != nil {
		t.Fatal(err)
	}
	s.await(t, "web.service.coxswain A", "SERVFAIL")
}
