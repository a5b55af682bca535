package nameserver

import (
	"fmt"
	"net"
	"testing"

	"github.com/miekg/dns"

	"github.com/coxswain-io/coxswain/recipes"
)

// BenchmarkAnswer is the work for one query, without the network.
func BenchmarkAnswer(b *testing.B) {
	for _, instances := range []int{1, 10, 100, 10000} {
		var all []recipes.ServiceInstance
		for i := range instances {
			s := recipes.Service{Name: "web", ID: fmt.Sprint("web-", i), Address: fmt.Sprintf("10.0.%d.%d:80", i/250, i%250)}
			all = append(all, recipes.ServiceInstance{Service: s, Health: recipes.HealthPassing})
		}
		c := &catalog{domain: "coxswain.", cache: new(recipes.Cache), names: map[string][]string{}}
		c.preload("web", all)
		for _, kind := range []uint16{dns.TypeA, dns.TypeSRV} {
			b.Run(fmt.Sprintf("%s/%d", dns.TypeToString[kind], instances), func(b *testing.B) {
				query := new(dns.Msg).SetQuestion("web.service.coxswain.", kind).SetEdns0(1232, false)
				b.ReportAllocs()
				for b.Loop() {
					if _, err := c.respond(query, true, &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)}).Pack(); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
