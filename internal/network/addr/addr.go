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

// An Error describes a string that is not a valid address.
type Error struct {
	Given   string // the original input
	Problem string
}

// Error returns the input, the problem and the expected format.
func (e *Error) Error() string {
	given := []rune(e.Given)
	if len(given) > givenShown {
		return fmt.Sprintf("address %q…: %s; want HOST:PORT", string(given[:givenShown]), e.Problem)
	}
	return fmt.Sprintf("address %q: %s; want HOST:PORT", e.Given, e.Problem)
}

const givenShown = 100 // maximum characters of the input in an error message

// Parse parses a server address to connect to. The format is HOST:PORT, where PORT is a number from
// 1 to 65535 or a service name, and an IPv6 address is in brackets. As for [net.Dial], a missing
// host means the local machine. Surrounding white space, quotes and commas are ignored.
//
// The result is in canonical form: host names in lower case, IPv6 addresses in their shortest form,
// and ports as numbers without leading zeros. Errors are of type *[Error].
func Parse(s string) (string, error) { return parse(s, "localhost") }

// ParseMember parses the address at which the other servers of a cluster reach a member. It is like
// [Parse], but the host is required.
func ParseMember(s string) (string, error) { return parse(s, "") }

// ParseList parses a comma-separated list of addresses with [Parse]. For an empty string it returns
// no addresses and no error, so that the caller can apply a default.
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

// ParseCluster is like [ParseList], but a path may follow the last address, as in ZooKeeper:
// HOST:PORT,HOST:PORT/app. The path is returned without a trailing slash and is not validated. It
// is "" if there is none.
func ParseCluster(s string) (servers []string, path string, err error) {
	addresses, path, ok := strings.Cut(s, "/")
	// If s has no path, is a URL, or names no server, parse all of it as a list of addresses.
	if !ok || strings.HasPrefix(path, "/") || strings.TrimFunc(addresses, around) == "" {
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

// parse parses an address, using hostDefault if the host is missing.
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
		host = ip.String() // preserves the case of a zone, which names a network interface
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

// around reports whether r is ignored before and after an address. Such characters, some of them
// invisible, are often pasted by accident.
func around(r rune) bool {
	return unicode.IsSpace(r) || strings.ContainsRune("\"'`“”„‘’«»,;\u200b\u200e\u200f\u2060\ufeff", r)
}

// IsLoopback reports whether host is localhost or a loopback IP address.
func IsLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }
