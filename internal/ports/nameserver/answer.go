package nameserver

import (
	"cmp"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"
)

const (
	// ttlSeconds is the TTL of the records that the server returns. It is short, so that resolvers
	// drop a removed instance within about a second.
	ttlSeconds = 1

	// queryBytesMax is the size of the largest UDP query that the server accepts. Responses
	// advertise it to the client.
	queryBytesMax = 1232

	// aliasesMax bounds a chain of CNAMEs within the zone.
	aliasesMax = 8

	// recordBytesMin is the size of the smallest record: an A record with a compressed name.
	recordBytesMin = 16
)

// A query is a DNS question and the response being built for it.
type query struct {
	*dns.Msg
	catalog *catalog
	name    string // in the client's original letter case
	qtype   uint16
	size    int        // maximum response size
	local   netip.Addr // address of this server; invalid if it is not known

	followed int  // number of aliases that were followed within the zone
	dangling bool // the last of them points to a name that does not exist
	unknown  bool // the server cannot tell whether the name exists
}

// respond returns the response to request, which arrived at the address local.
func (c *catalog) respond(request *dns.Msg, udp bool, local net.Addr) *dns.Msg {
	q := query{Msg: new(dns.Msg).SetReply(request), catalog: c, size: dns.MaxMsgSize}
	if udp {
		q.size = dns.MinMsgSize
	}
	if addr, err := netip.ParseAddrPort(local.String()); err == nil && !addr.Addr().IsUnspecified() {
		q.local = addr.Addr().Unmap().WithZone("")
	}
	if opt := request.IsEdns0(); opt != nil {
		if udp {
			q.size = min(max(dns.MinMsgSize, int(opt.UDPSize())), cmp.Or(c.udpSize, udpSizeDefault))
		}
		q.SetEdns0(queryBytesMax, opt.Do())
		if opt.Version() != 0 {
			q.Rcode = dns.RcodeBadVers
			return q.Msg
		}
	}
	if len(request.Question) != 1 {
		q.Rcode = dns.RcodeFormatError
		return q.Msg
	}
	question := request.Question[0]
	q.name, q.qtype = question.Name, question.Qtype
	q.Rcode = q.answer(request.Opcode, question.Qclass)
	answers := len(q.Answer)
	q.Truncate(q.size)
	if q.qtype == dns.TypeSRV {
		// Shuffle the records only after truncating the response, so that a client that does not
		// retry over TCP always sees the same subset of them.
		rand.Shuffle(len(q.Answer), func(i, j int) { q.Answer[i], q.Answer[j] = q.Answer[j], q.Answer[i] })
		q.Truncate(q.size) // the new order may compress less well, and no longer fit
	}
	q.Compress = true
	// Mark the response as truncated only if answers were dropped. The records in the other
	// sections are optional.
	q.Truncated = len(q.Answer) < answers
	return q.Msg
}

// answer adds the records that answer q to the response, and returns the response code.
func (q *query) answer(opcode int, class uint16) int {
	labels, inside := q.catalog.below(q.name)
	switch {
	case opcode != dns.OpcodeQuery:
		return dns.RcodeNotImplemented
	case !inside, class != dns.ClassINET, q.qtype == dns.TypeAXFR, q.qtype == dns.TypeIXFR:
		return dns.RcodeRefused
	}
	q.Authoritative = true
	if len(labels) == 0 {
		q.addTop()
	} else if exists := q.addBelow(labels); q.unknown {
		q.Authoritative, q.Answer, q.Extra = false, nil, nil
		return dns.RcodeServerFailure
	} else if !exists || q.dangling {
		q.Ns = append(q.Ns, q.soa())
		return dns.RcodeNameError
	}
	// After an alias within the zone, the response is about the last name of the chain (RFC 2308).
	if len(q.Answer) == q.followed {
		q.Ns = append(q.Ns, q.soa())
	}
	return dns.RcodeSuccess
}

// below returns the lowercase labels of name that precede the domain, and reports whether name is
// in the domain.
func (c *catalog) below(name string) (labels []string, inside bool) {
	labels, domain := dns.SplitDomainName(strings.ToLower(name)), dns.SplitDomainName(c.domain)
	n := len(labels) - len(domain)
	if n < 0 {
		return nil, false
	}
	for i := range domain {
		if labels[n+i] != domain[i] {
			return nil, false
		}
	}
	return labels[:n], true
}

// addTop adds the records of the domain itself.
func (q *query) addTop() {
	switch q.qtype {
	case dns.TypeSOA, dns.TypeANY:
		q.Answer = append(q.Answer, q.soa())
	case dns.TypeNS:
		q.Answer = append(q.Answer, &dns.NS{Hdr: q.header(q.catalog.domain, dns.TypeNS), Ns: "ns." + q.catalog.domain})
		q.addAddress(&q.Extra, "ns."+q.catalog.domain, q.local)
	}
}

// addBelow adds the records for the name that has the given labels below the domain, and reports
// whether that name exists.
func (q *query) addBelow(labels []string) bool {
	if len(labels) == 1 && labels[0] == "ns" {
		if q.qtype == dns.TypeA && q.local.Is4() || q.qtype == dns.TypeAAAA && q.local.Is6() {
			q.addAddress(&q.Answer, q.name, q.local)
		}
		return true
	}
	services, labels, ready := q.catalog.route(labels)
	if services == nil || !ready {
		q.unknown = !ready
		return false
	}
	last := len(labels) - 1
	if last < 0 {
		return true // a namespace's name exists without records, because names below it do
	}
	if labels[last] != "service" {
		return false
	}
	switch last {
	case 0:
		return true // "service" has no records, but resolvers may query it before the names below it
	case 1:
		if strings.HasPrefix(labels[0], "_") {
			return true // a name such as _tcp.service also exists without records
		}
		if s := q.find(services, labels[0]); s != nil {
			q.addGroup(&s.group)
			return true
		}
	case 2:
		if g := q.findBelow(services, labels[0], labels[1]); g != nil {
			q.addGroup(g)
			return true
		}
	}
	return false
}

// find returns the service in c with the given label, or nil.
func (q *query) find(c *catalog, label string) *service {
	s, known := c.find(label)
	q.unknown = !known
	return s
}

// findBelow returns the instances for a two-label name such as eu.web or the RFC 2782 form
// _web._tcp. It returns nil if the name does not exist.
func (q *query) findBelow(c *catalog, first, second string) *group {
	name, byProtocol := strings.CutPrefix(first, "_")
	if byProtocol {
		first, byProtocol = strings.CutPrefix(second, "_")
		if !byProtocol {
			return nil
		}
		second = name
	}
	s := q.find(c, second)
	switch {
	case s == nil:
		return nil
	case byProtocol && (first == "tcp" || first == "udp"):
		return &s.group
	}
	return s.below[first]
}

// addGroup adds the records of a group of instances.
func (q *query) addGroup(g *group) {
	switch q.qtype {
	case dns.TypeA:
		q.addAddresses(g, g.ipv4)
	case dns.TypeAAAA:
		q.addAddresses(g, g.ipv6)
	case dns.TypeCNAME:
		q.addAddresses(g, nil)
	case dns.TypeTXT:
		for _, i := range some(g.instances, q.size) {
			q.Answer = append(q.Answer, &dns.TXT{Hdr: q.header(q.name, dns.TypeTXT), Txt: i.text})
		}
	case dns.TypeSRV, dns.TypeANY: // RFC 8482 allows a subset of the records for ANY
		for _, i := range g.endpoints[:min(len(g.endpoints), q.size/recordBytesMin+1)] {
			q.Answer = append(q.Answer, &dns.SRV{Hdr: q.header(q.name, dns.TypeSRV), Weight: i.weight, Port: i.port, Target: i.target})
			q.addAddress(&q.Extra, i.target, i.ip)
		}
	}
}

// addAddresses adds A or AAAA records. If no instance has an IP address, it adds a CNAME for one
// instance's host. The CNAME must not be cached, because it would hide the name's other records.
func (q *query) addAddresses(g *group, addresses []netip.Addr) {
	for _, ip := range some(addresses, q.size) {
		q.addAddress(&q.Answer, q.name, ip)
	}
	// A resolver that minimizes queries (RFC 9156) asks for A first, and would follow an alias instead
	// of asking for SRV. RFC 2782 names are therefore never aliases.
	if len(g.ipv4)+len(g.ipv6) == 0 && len(g.hosts) > 0 && !strings.HasPrefix(q.name, "_") {
		q.addAlias(g.hosts[rand.IntN(len(g.hosts))])
	}
}

// addAlias adds a CNAME, and the records of its target if that is in this zone (RFC 1034, 4.3.2).
func (q *query) addAlias(target string) {
	alias := &dns.CNAME{Hdr: q.header(q.name, dns.TypeCNAME), Target: target}
	alias.Hdr.Ttl = 0
	q.Answer = append(q.Answer, alias)
	loops := slices.ContainsFunc(q.Answer, func(r dns.RR) bool { return strings.EqualFold(r.Header().Name, target) })
	if labels, _ := q.catalog.below(target); len(labels) > 0 && !loops && len(q.Answer) < aliasesMax && q.qtype != dns.TypeCNAME {
		q.name = target
		q.followed++
		exists := q.addBelow(labels)
		// The alias is a valid response even if its target is unknown.
		q.dangling, q.unknown = q.dangling || !exists && !q.unknown, false
	}
}

// some returns the values of all in random order, for a response of size bytes. If there are too
// many, it takes consecutive values from a random offset, at least one more than can fit, so that
// the response is marked as truncated.
func some[T any](all []T, size int) []T {
	if len(all) == 0 {
		return nil
	}
	chosen := make([]T, min(len(all), size/recordBytesMin+1))
	first := rand.IntN(len(all))
	for i := range chosen {
		chosen[i] = all[(first+i)%len(all)]
	}
	rand.Shuffle(len(chosen), func(i, j int) { chosen[i], chosen[j] = chosen[j], chosen[i] })
	return chosen
}

// addAddress adds an A or AAAA record, or nothing for an invalid address.
func (q *query) addAddress(section *[]dns.RR, name string, ip netip.Addr) {
	switch {
	case ip.Is4():
		*section = append(*section, &dns.A{Hdr: q.header(name, dns.TypeA), A: ip.AsSlice()})
	case ip.Is6():
		*section = append(*section, &dns.AAAA{Hdr: q.header(name, dns.TypeAAAA), AAAA: ip.AsSlice()})
	}
}

// soa returns the zone's SOA record, which sets the TTL of negative responses.
func (q *query) soa() dns.RR {
	domain := q.catalog.domain
	return &dns.SOA{Hdr: q.header(domain, dns.TypeSOA), Ns: "ns." + domain, Mbox: "hostmaster." + domain,
		Serial: 1, Refresh: 3600, Retry: 600, Expire: 86400, Minttl: ttlSeconds}
}

func (q *query) header(name string, rrtype uint16) dns.RR_Header {
	return dns.RR_Header{Name: name, Rrtype: rrtype, Class: dns.ClassINET, Ttl: ttlSeconds}
}
