package nameserver_test

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/ports/nameserver"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// patience is how long a step may take on a busy machine before a test fails.
const patience = time.Minute

// site is a cluster with a name server.
type site struct {
	*servertest.Cluster
	dns    *nameserver.Server
	client *client.Client // to register services
}

func start(t *testing.T, servers int, options ...servertest.Option) *site {
	t.Helper()
	s := &site{Cluster: servertest.Start(t, servers, options...)}
	s.client = s.Client(t)
	s.dns = listen(t)
	s.dns.Follow(s.Server(0))
	return s
}

// listen starts a name server for the domain coxswain.
func listen(t *testing.T) *nameserver.Server {
	t.Helper()
	s, err := nameserver.Listen(nameserver.Config{Addr: "127.0.0.1:0", Domain: "coxswain", Log: zerolog.Nop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

// put creates a node for an instance that nobody owns.
func (s *site) put(t *testing.T, service, id, record string) {
	t.Helper()
	if _, _, err := s.client.Create(t.Context(), "/services/"+service+"/"+id, []byte(record), client.Parents()); err != nil {
		t.Fatal(err)
	}
}

// register registers an instance in a session of its own, whose end is that of the instance.
func (s *site) register(t *testing.T, service recipes.Service) *client.Client {
	t.Helper()
	c := s.Client(t)
	if _, err := recipes.NewRegistry(c, "/services").Register(t.Context(), service); err != nil {
		t.Fatal(err)
	}
	return c
}

// exchange sends a query and returns the answer.
func (s *site) exchange(t *testing.T, network string, query *dns.Msg) *dns.Msg {
	t.Helper()
	c := dns.Client{Net: network, Timeout: patience, UDPSize: dns.MaxMsgSize}
	answer, _, err := c.Exchange(query, s.dns.Addr())
	if err != nil {
		t.Fatalf("%v: %v", query.Question, err)
	}
	return answer
}

// ask asks for "NAME TYPE" and returns the response code and the records, sorted, without their header.
func (s *site) ask(t *testing.T, question string) string {
	t.Helper()
	name, kind, _ := strings.Cut(question, " ")
	return short(s.exchange(t, "udp", new(dns.Msg).SetQuestion(dns.Fqdn(name), dns.StringToType[kind])))
}

func short(answer *dns.Msg) string {
	if len(answer.Answer) == 0 {
		if answer.Rcode == dns.RcodeSuccess {
			return "empty"
		}
		return dns.RcodeToString[answer.Rcode]
	}
	return data(answer.Answer)
}

// data returns what records say, sorted.
func data(records []dns.RR) string {
	var all []string
	for _, r := range records {
		text := strings.TrimPrefix(r.String(), r.Header().String())
		if r.Header().Rrtype == dns.TypeCNAME {
			text = "alias of " + text
		}
		all = append(all, text)
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}

// await asks until the answer is the wanted one, and returns how long that took.
func (s *site) await(t *testing.T, question, want string) time.Duration {
	t.Helper()
	began := time.Now()
	for {
		got := s.ask(t, question)
		if got == want {
			return time.Since(began)
		}
		if time.Since(began) > patience {
			t.Fatalf("%s: got %s, want %s", question, got, want)
		}
		time.Sleep(time.Millisecond)
	}
}

// port returns a socket for packets that no library would send.
func (s *site) port(t *testing.T) net.Conn {
	t.Helper()
	c, err := net.Dial("udp", s.dns.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if err := c.SetDeadline(time.Now().Add(patience)); err != nil {
		t.Fatal(err)
	}
	return c
}

func instance(n int) string { return fmt.Sprintf(`{"address":"10.0.%d.%d:80"}`, n/250, n%250) }
