package addr_test

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/network/addr"
)

func TestParse(t *testing.T) {
	for _, c := range []struct{ given, want string }{
		{"127.0.0.1:7181", "127.0.0.1:7181"},
		{"DB1.Example.org:07181", "db1.example.org:7181"},
		{"db_1.example.org.:1", "db_1.example.org.:1"},
		{"[::1]:65535", "[::1]:65535"},
		{"[2001:DB8:0:0::1]:1", "[2001:db8::1]:1"},
		{"[fe80::1%Eth0]:1", "[fe80::1%Eth0]:1"},
		{"[127.0.0.1]:1", "127.0.0.1:1"},
		{"0.0.0.0:7181", "0.0.0.0:7181"},
		{" \t\u00a0a:1\u00a0\r\n", "a:1"},
		{"\ufeffa:1", "a:1"},
		{"a:1,", "a:1"},
		{`"a:1"`, "a:1"},
		{"“a:1”", "a:1"},
		{":7181", "localhost:7181"},
		{"a:https", "a:443"},
	} {
		if got, err := addr.Parse(c.given); err != nil || got != c.want {
			t.Errorf("%q is %q, %v; want %q", c.given, got, err, c.want)
		}
	}
}

func TestParseRefuses(t *testing.T) {
	for _, c := range []struct{ given, problem string }{
		{"", "empty"},
		{` "" `, "empty"},
		{"localhost", "the port is missing"},
		{"localhost:", "the port is missing"},
		{"7181", "the port is missing"},
		{":", "the port is missing"},
		{"http://127.0.0.1:7181/", `give "127.0.0.1:7181"`},
		{"a:port", `port "port" is not a number from 1 to 65535`},
		{"a:0", `port "0" is not`},
		{"a:65536", `port "65536" is not`},
		{"a:+1", `port "+1" is not`},
		{"a:-1", `port "-1" is not`},
		{"a:1/app", `leave out the path "/app"`},
		{"::1", "brackets"},
		{"::1:7181", "brackets"},
		{"fe80::1%eth0:7181", "brackets"},
		{"[::1]", "missing port"},
		{"[::1:7181", "missing ']'"},
		{"a:1 b:1", "white space"},
		{"a\x1b[31m:1", "control characters"},
		{"root@a:1", "neither a host name nor an IP address"},
	} {
		got, err := addr.Parse(c.given)
		if _, ok := errors.AsType[*addr.Error](err); !ok || !strings.Contains(err.Error(), c.problem) || !strings.Contains(err.Error(), "want HOST:PORT") {
			t.Errorf("%q is %q, %v; want an error with %q", c.given, got, err, c.problem)
		}
	}
	if _, err := addr.Parse(strings.Repeat("ä", 1<<20)); len(err.Error()) > 500 {
		t.Errorf("an error of %d bytes", len(err.Error()))
	}
}

func TestMembersNameTheirHosts(t *testing.T) {
	if got, err := addr.ParseMember("A:07182"); err != nil || got != "a:7182" {
		t.Errorf("got %q, %v", got, err)
	}
	if got, err := addr.ParseMember(":7182"); err == nil || !strings.Contains(err.Error(), "the host is missing") {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestParseList(t *testing.T) {
	for _, c := range []struct {
		given string
		want  []string
	}{
		{"", nil},
		{" \n", nil},
		{`""`, nil},
		{"A:1", []string{"a:1"}},
		{"a:1, [::1]:2 ,b:03", []string{"a:1", "[::1]:2", "b:3"}},
		{"a:1,b:2,", []string{"a:1", "b:2"}},
		{"a:1,:2", []string{"a:1", "localhost:2"}},
		{`"a:1,b:2"`, []string{"a:1", "b:2"}},
	} {
		if got, err := addr.ParseList(c.given); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%q is %q, %v; want %q", c.given, got, err, c.want)
		}
	}
	for _, c := range []struct{ given, problem string }{
		{",", "names no server"}, {"a:1,b", `address "b": the port is missing`}, {"a:1 b:2", "white space"},
	} {
		if got, err := addr.ParseList(c.given); err == nil || !strings.Contains(err.Error(), c.problem) {
			t.Errorf("%q is %q, %v; want an error with %q", c.given, got, err, c.problem)
		}
	}
}

// What is read is one spelling, which reads as itself, and the address that was given.
func FuzzParse(f *testing.F) {
	for _, s := range []string{"127.0.0.1:7181", " [::1]:1,", "a:", ":1", "[a]:1", "a%b:1", "[::ffff:1.2.3.4]:01", "[fe80::1%é]:1", "İ:1", "\xff:1", "http://a:1"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, given string) {
		for _, parse := range []func(string) (string, error){addr.Parse, addr.ParseMember} {
			got, err := parse(given)
			if err != nil {
				continue
			}
			if again, err := parse(got); err != nil || again != got {
				t.Errorf("%q is %q, which is %q, %v", given, got, again, err)
			}
			host, _, err := net.SplitHostPort(got)
			if err != nil {
				t.Errorf("%q is %q: %v", given, got, err)
			}
			if ip, err := netip.ParseAddr(host); err == nil && !strings.Contains(strings.ToLower(given), strings.ToLower(ip.Zone())) {
				t.Errorf("%q is %q", given, got)
			}
		}
	})
}
