package addr

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"unicode"
)

// Error is a text that is not an address.
type Error struct {
	Given   string // as it was given
	Problem string
}

// Error says what was given, what is wrong with it and what is wanted.
func (e *Error) Error() string {
	given := []rune(e.Given)
	if len(given) > givenShown {
		return fmt.Sprintf("address %q…: %s; want HOST:PORT", string(given[:givenShown]), e.Problem)
	}
	return fmt.Sprintf("address %q: %s; want HOST:PORT", e.Given, e.Problem)
}

const givenShown = 100 // characters of a text in its error

// Parse reads the address of a server that this machine connects to: HOST:PORT with a port from 1 to 65535 or the name of one, and
// IPv6 addresses in brackets. As for [net.Dial], a missing host is this machine. White space, quotes and commas around the address
// are ignored. It returns the address in one spelling: names in lower case, IPv6 addresses in their shortest form, ports as numbers
// without leading zeros. An error is an *[Error].
func Parse(s string) (string, error) { return parse(s, "localhost") }

// ParseMember reads the address at which the servers of a cluster reach each other. It is like [Parse], but must name a host.
func ParseMember(s string) (string, error) { return parse(s, "") }

// ParseList reads the addresses of several servers, HOST:PORT,HOST:PORT,…, each as [Parse] does. An empty text is no error
// and gives no servers: the caller has a default.
func ParseList(s string) ([]string, error) {
	if strings.TrimFunc(s, around) == "" && !strings.Contains(s, ",") {
		return nil, nil
	}
	var list []string
	for part := range strings.SplitSeq(s, ",") {
		if strings.TrimFunc(part, around) == "" {
			continue
		}
		address, err := Parse(part)
		if err != nil {
			return nil, err
		}
		list = append(list, address)
	}
	if list == nil {
		return nil, &Error{s, "it names no server"}
	}
	return list, nil
}

// ParseCluster reads addresses as [ParseList] does. A path may follow the last one, as in ZooKeeper: HOST:PORT,HOST:PORT/app. It is not
// checked, but has no slash at its end; "" is none.
func ParseCluster(s string) (servers []string, path string, err error) {
	addresses, path, ok := strings.Cut(s, "/")
	if !ok || strings.HasPrefix(path, "/") || strings.TrimFunc(addresses, around) == "" { // none, or a URL, or no server
		servers, err = ParseList(s)
		return servers, "", err
	}
	if _, more, ok := strings.Cut(path, ","); ok {
		more, _, _ = strings.Cut(more, "/")
		if _, err := Parse(more); err == nil {
			return nil, "", &Error{s, "a path stands once, after the last server"}
		}
	}
	servers, err = ParseList(addresses)
	path = strings.TrimRightFunc(path, func(r rune) bool { return r == '/' || around(r) })
	if path != "" {
		path = "/" + path
	}
	return servers, path, err
}

// parse reads an address; hostDefault takes the place of a missing host.
func parse(s, hostDefault string) (string, error) {
	refuse := func(problem string) (string, error) { return "", &Error{s, problem} }
	text := strings.TrimFunc(s, around)
	if text == "" {
		return refuse("it is empty")
	}
	if scheme, rest, ok := strings.Cut(text, "://"); ok {
		rest, _, _ = strings.Cut(rest, "/")
		return refuse(fmt.Sprintf("it is a URL; leave out %q and give %q", scheme+"://", rest))
	}
	if strings.ContainsFunc(text, func(r rune) bool { return unicode.IsSpace(r) || !unicode.IsPrint(r) }) {
		return refuse("it has white space or control characters inside")
	}
	if ip, err := netip.ParseAddr(text); err == nil && ip.Is6() {
		return refuse("the port is missing, and an IPv6 address is written in brackets")
	}
	host, port, err := net.SplitHostPort(text)
	switch {
	case err != nil && !strings.Contains(text, ":"), err == nil && port == "":
		return refuse("the port is missing")
	case err != nil && strings.Count(text, ":") > 1 && !strings.ContainsAny(text, "[]"):
		return refuse("it has several colons; an IPv6 address is written in brackets")
	case err != nil:
		return refuse(strings.TrimSuffix(err.(*net.AddrError).Err, " in address"))
	case host == "" && hostDefault == "":
		return refuse("the host is missing")
	case strings.ContainsAny(host, "/@[]") || strings.ContainsFunc(host, around):
		return refuse(fmt.Sprintf("%q is neither a host name nor an IP address", host))
	}
	if _, path, ok := strings.Cut(port, "/"); ok {
		return refuse(fmt.Sprintf("leave out the path %q", "/"+path))
	}
	n, ok := portNumber(port)
	if !ok {
		return refuse(fmt.Sprintf("port %q is not a number from 1 to 65535", port))
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		host = ip.String() // a zone keeps its case: it is the name of a network interface
	} else {
		host = strings.ToLower(cmp.Or(host, hostDefault))
	}
	return net.JoinHostPort(host, strconv.Itoa(n)), nil
}

// portNumber returns the number of a port, which may be given by its name in /etc/services.
func portNumber(port string) (int, bool) {
	if n, err := strconv.ParseUint(port, 10, 16); err == nil {
		return int(n), n > 0
	}
	if !unicode.IsLetter(rune(port[0])) {
		return 0, false
	}
	n, err := net.LookupPort("tcp", port)
	return n, err == nil && n > 0
}

// around reports whether r is ignored before and after an address: people copy it along, often without seeing it.
func around(r rune) bool {
	return unicode.IsSpace(r) || strings.ContainsRune("\"'`“”„‘’«»,;\u200b\u200e\u200f\u2060\ufeff", r)
}

// IsLoopback reports whether host is localhost or a loopback IP address.
func IsLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }
