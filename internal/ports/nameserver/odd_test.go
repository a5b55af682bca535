package nameserver_test

import (
	"encoding/binary"
	"net"
	"testing"

	"github.com/miekg/dns"
)

// TestOddQueries: every packet gets the response code that fits, and the next query an answer.
func TestOddQueries(t *testing.T) {
	s := start(t, 1)
	s.put(t, "web", "web-1", `{"address":"10.0.0.7:80"}`)
	s.await(t, "web.service.coxswain A", "10.0.0.7")
	query := func(change func(*dns.Msg)) []byte {
		m := new(dns.Msg).SetQuestion("web.service.coxswain.", dns.TypeA)
		change(m)
		packet, err := m.Pack()
		if err != nil {
			t.Fatal(err)
		}
		return packet
	}
	same := func(*dns.Msg) {}
	for _, c := range []struct {
		name   string
		packet []byte
		want   int // -1: no answer
	}{
		{"class CHAOS", query(func(m *dns.Msg) { m.Question[0].Qclass = dns.ClassCHAOS }), dns.RcodeRefused},
		{"class ANY", query(func(m *dns.Msg) { m.Question[0].Qclass = dns.ClassANY }), dns.RcodeRefused},
		{"class 999", query(func(m *dns.Msg) { m.Question[0].Qclass = 999 }), dns.RcodeRefused},
		{"an unknown type", query(func(m *dns.Msg) { m.Question[0].Qtype = 65280 }), dns.RcodeSuccess},
		{"no question", query(func(m *dns.Msg) { m.Question = nil }), dns.RcodeFormatError},
		{"two questions", query(func(m *dns.Msg) { m.Question = append(m.Question, m.Question[0]) }), dns.RcodeFormatError},
		{"a header that promises a question", query(same)[:12], dns.RcodeFormatError},
		{"half a question", query(same)[:20], dns.RcodeFormatError},
		{"a name that points to itself", append(query(same)[:12], 0xc0, 12, 0, 1, 0, 1), dns.RcodeFormatError},
		{"an answer in the query", query(func(m *dns.Msg) { m.Answer = append(m.Answer, &dns.NULL{}, &dns.NULL{}) }), dns.RcodeFormatError},
		{"opcode UPDATE", query(func(m *dns.Msg) { m.Opcode = dns.OpcodeUpdate }), dns.RcodeNotImplemented},
		{"opcode NOTIFY", query(func(m *dns.Msg) { m.Opcode = dns.OpcodeNotify }), dns.RcodeNotImplemented},
		{"opcode 15", query(func(m *dns.Msg) { m.Opcode = 15 }), dns.RcodeNotImplemented},
		{"EDNS version 1", query(func(m *dns.Msg) { m.SetEdns0(1232, false).IsEdns0().SetVersion(1) }), dns.RcodeBadVers},
		{"an answer", query(func(m *dns.Msg) { m.Response = true }), -1},
		{"a byte", []byte{1}, -1},
		{"nothing", nil, -1},
	} {
		t.Run(c.name, func(t *testing.T) {
			port := s.port(t)
			send(t, port, c.packet)
			if c.want < 0 {
				c.packet, c.want = query(same), dns.RcodeSuccess
				send(t, port, c.packet) // the first answer is to this one
			}
			got := receive(t, port)
			if got.Rcode != c.want || got.Id != binary.BigEndian.Uint16(c.packet) || !got.Response {
				t.Errorf("got %v, want %s", got, dns.RcodeToString[c.want])
			}
		})
	}
}

func send(t *testing.T, port net.Conn, packet []byte) {
	t.Helper()
	if _, err := port.Write(packet); err != nil {
		t.Fatal(err)
	}
}

func receive(t *testing.T, port net.Conn) *dns.Msg {
	t.Helper()
	packet := make([]byte, dns.MaxMsgSize)
	n, err := port.Read(packet)
	if err != nil {
		t.Fatal(err)
	}
	answer := new(dns.Msg)
	if err := answer.Unpack(packet[:n]); err != nil {
		t.Fatal(err)
	}
	return answer
}

func TestManyQueriesOnOneConnection(t *testing.T) {
	s := start(t, 1)
	s.put(t, "web", "web-1", `{"address":"10.0.0.7:80"}`)
	s.await(t, "web.service.coxswain A", "10.0.0.7")
	c, err := dns.DialTimeout("tcp", s.dns.Addr(), patience)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for range 100 {
		if err := c.WriteMsg(new(dns.Msg).SetQuestion("web.service.coxswain.", dns.TypeA)); err != nil {
			t.Fatal(err)
		}
	}
	for range 100 {
		if answer, err := c.ReadMsg(); err != nil || short(answer) != "10.0.0.7" {
			t.Fatal(answer, err)
		}
	}
}

func TestEDNSAcceptsLargeQueryAndCopiesDO(t *testing.T) {
	query := new(dns.Msg).SetQuestion("coxswain.", dns.TypeSOA).SetEdns0(1232, true)
	query.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_PADDING{Padding: make([]byte, 1000)}}
	if got := (&site{dns: listen(t)}).exchange(t, "udp", query); got.Rcode != dns.RcodeSuccess || !got.IsEdns0().Do() {
		t.Error(got)
	}
}
