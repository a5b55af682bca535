package nameserver

import (
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/coxswain-io/coxswain/recipes"
)

// FuzzQuery: whatever a packet has, there is an answer that fits into its limits.
func FuzzQuery(f *testing.F) {
	for _, name := range []string{"web.service.coxswain.", "_web._tcp.service.coxswain.", "eu.web.service.coxswain.", ".", `a\.b.coxswain.`, strings.Repeat("a.", 120) + "coxswain."} {
		for _, kind := range []uint16{dns.TypeA, dns.TypeSRV, dns.TypeTXT} {
			packet, err := new(dns.Msg).SetQuestion(name, kind).SetEdns0(1232, true).Pack()
			if err != nil {
				f.Fatal(err)
			}
			f.Add(packet, true)
		}
	}
	var instances []recipes.ServiceInstance
	for _, address := range []string{"10.0.0.7:80", "[2001:db8::7]:80", "db.example.org:80"} {
		s := recipes.Service{Name: "web", ID: address, Address: address, Tags: []string{"eu"}, Metadata: map[string]string{`\`: "\xff\x00\""}}
		instances = append(instances, recipes.ServiceInstance{Service: s, Health: recipes.HealthPassing})
	}
	c := &catalog{domain: "coxswain.", cache: new(recipes.Cache), names: map[string][]string{}}
	c.preload("web", instances)
	f.Fuzz(func(t *testing.T, packet []byte, udp bool) {
		query := new(dns.Msg)
		if query.Unpack(packet) != nil {
			return // the library answers it
		}
		answer, err := c.respond(query, udp, &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)}).Pack()
		if err != nil || udp && len(answer) > udpSizeDefault {
			t.Errorf("%v: %d bytes, %v", query, len(answer), err)
		}
	})
}

// FuzzRecord: whatever instances of other programs have in their records, the service's other instances are found.
func FuzzRecord(f *testing.F) {
	f.Add("web", "web-1", "10.0.0.7:80", "eu", "weight", "10")
	f.Add("Ünïcode", "10.0.0.7:80", "[fe80::1%eth0]:80", "a.b", `\`, "\\000\xff")
	f.Add(strings.Repeat("a", 64), strings.Repeat("-", 64), strings.Repeat("a.", 130)+":80", "", "", strings.Repeat("a", 255))
	f.Fuzz(func(t *testing.T, name, id, address, tag, key, value string) {
		odd := recipes.Service{Name: name, ID: id, Address: address, Tags: []string{tag}, Metadata: map[string]string{key: value}}
		good := recipes.Service{Name: name, ID: "good", Address: "10.0.0.1:80"}
		domain := strings.Repeat("d", labelBytesMax) + "." + strings.Repeat("d", domainBytesMax-labelBytesMax-2) + "."
		c := &catalog{domain: domain, cache: new(recipes.Cache), names: map[string][]string{}}
		c.preload(Label(name), []recipes.ServiceInstance{{Service: odd, Health: recipes.HealthPassing}, {Service: good, Health: recipes.HealthPassing}})
		for _, kind := range []uint16{dns.TypeA, dns.TypeAAAA, dns.TypeSRV, dns.TypeTXT} {
			query := new(dns.Msg).SetQuestion(Label(name)+".service."+domain, kind)
			packed, err := c.respond(query, false, &net.TCPAddr{}).Pack()
			if err != nil {
				t.Fatal(err)
			}
			answer := new(dns.Msg)
			if err := answer.Unpack(packed); err != nil || kind != dns.TypeAAAA && !strings.Contains(answer.String(), "good") && !strings.Contains(answer.String(), "10.0.0.1") {
				t.Errorf("%v, %v", answer, err)
			}
		}
	})
}

// preload makes c publish all under label, and nothing else.
func (c *catalog) preload(label string, all []recipes.ServiceInstance) {
	c.services = map[string]*registered{label: {all: all}}
	c.names = map[string][]string{label: {label}}
	c.source = openSource{}
}

type openSource struct{ Source }

func (openSource) Published(paths []string) []bool { return slices.Repeat([]bool{true}, len(paths)) }
func (openSource) PublishingRules() [2]uint64      { return [2]uint64{} }
