// Package nameserver answers DNS queries for the services of a registry ([recipes.Registry]).
//
//	/services ──recipes.Cache──▶ catalog ──▶ answer ──▶ UDP, TCP
//	                             by label
//
// # Names
//
// Below the domain, here coxswain:
//
//	web.service.coxswain          healthy instances of the service web: A, AAAA, SRV, TXT
//	_web._tcp.service.coxswain    the same, as in RFC 2782
//	eu.web.service.coxswain       those with the tag eu
//	_web._eu.service.coxswain     the same
//	web-1.web.service.coxswain    the instance web-1, which is the target of its SRV record
//	coxswain                      SOA, NS
//
// An instance with an IP address has an A or AAAA record. An instance with a host name has a CNAME
// for that host, which is also the target of its SRV record; the server never resolves host names.
// For a service with both kinds, A and AAAA queries return only the IP addresses.
//
// A name that is not a valid DNS label, such as the ID 10.0.0.7:80, is mapped to a label with a
// hash suffix; see [Label].
//
// # Invariants
//
//   - Queries are answered from memory, whether or not the cluster has a quorum. Until the services
//     have been loaded, the response is SERVFAIL.
//   - A name that exists but has no healthy instance, or no records of the requested type, gets an
//     empty answer. An unknown name gets NXDOMAIN. Both include the SOA record, which has the same
//     TTL as other records.
//   - Every packet gets an appropriate response code, or is ignored if it is not a query. Queries
//     outside the domain are refused, never forwarded.
//
// # Concurrency
//
// One goroutine follows the services, and one more follows those of each namespace. Package dns
// starts one for each packet and connection. Close waits for all of them.
package nameserver
