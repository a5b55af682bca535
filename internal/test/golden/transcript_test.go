package golden

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestReleasedInterfaces(t *testing.T) {
	eachRelease(t, releases[len(releases)-1:], checkInterfaces)
}

func checkInterfaces(t *testing.T, r release) {
	s := newSite(t, r)
	s.start()
	s.replay("cli.txt")
	s.replay("http.txt")

	_, metrics := s.request("GET", "/metrics")
	series := regexp.MustCompile(`(?m)^coxswain_\w+(\{.*\})?`).FindAllString(metrics, -1)
	labelValue := regexp.MustCompile(`="[^"]*"`)
	for i := range series {
		series[i] = labelValue.ReplaceAllString(series[i], "")
	}
	slices.Sort(series)
	series = slices.Compact(series)
	for name := range strings.FieldsSeq(s.golden("metrics.txt", strings.Join(series, "\n")+"\n")) {
		if !slices.Contains(series, name) {
			t.Errorf("metric %s is missing", name)
		}
	}
}

// dnsRole is the role that the raise to level 16 adds to a cluster that requires logins.
const dnsRole = `{"role":"coxswain.dns","grants":["r /services"]},`

// exportRecord matches the lines that an export in format 2 has besides its header and nodes.
var exportRecord = regexp.MustCompile(`(?m)^\{"(namespace|quota|end)":\{.*\n`)

// asReleased removes from today's output what an older release's lacks: [dnsRole], and the lines
// of export format 2.
func (r release) asReleased(text string) string {
	if r.level >= rulesLevel {
		return text
	}
	if rest, ok := strings.CutPrefix(text, `{"coxswain_export":2,`); ok {
		return `{"coxswain_export":1,` + exportRecord.ReplaceAllString(rest, "")
	}
	return strings.Replace(text, dnsRole, "", 1)
}

// replay runs the steps of a transcript and compares their results.
func (s *site) replay(name string) {
	var transcript strings.Builder
	for _, step := range strings.Split("\n"+strings.TrimSuffix(s.load(name), "\n"), "\n$ ")[1:] {
		line, want, _ := strings.Cut(step, "\n")
		got := s.asReleased(mask(s.result(s.split(line))))
		fmt.Fprintf(&transcript, "$ %s\n%s\n", line, got)
		if *record == "" && !slices.EqualFunc(strings.Split(got, "\n"), strings.Split(want, "\n"), compatibleLine) {
			s.Errorf("%s\ngot:\n%s\nreleased:\n%s", line, got, want)
		}
	}
	s.golden(name, transcript.String())
}

func (s *site) result(args []string) string {
	if !strings.HasPrefix(args[0], "cox") {
		head, body := s.request(args[0], args[1], args[2:]...)
		return head + compact(body)
	}
	stdout, stderr, status := s.execute(args[0], args[1:]...)
	if strings.HasPrefix(stderr, `{"error"`) { // otherwise it is prose
		stdout += stderr
	}
	return fmt.Sprintf("%s[exit %d]", compact(stdout), status)
}

// compact puts indented JSON on one line.
func compact(text string) string {
	var line bytes.Buffer
	if !strings.Contains(text, "\n ") || json.Compact(&line, []byte(text)) != nil {
		return text
	}
	return line.String() + "\n"
}

// request sends an HTTP request. An argument is a Header=value, or else the body. The session and
// the hold in a response become $SESSION and $HOLD.
func (s *site) request(method, target string, args ...string) (head, body string) {
	addr, header := s.place.Admin, http.Header{}
	if strings.HasPrefix(target, "/v1/") {
		addr = s.httpAddr
	} else if strings.HasPrefix(target, "/v3/") {
		addr = s.etcdAddr
	}
	for _, arg := range args {
		if name, value, ok := strings.Cut(arg, "="); ok {
			header.Set(name, value)
		} else {
			body = arg
		}
	}
	request, err := http.NewRequestWithContext(s.Context(), method, "http://"+addr+target, strings.NewReader(body))
	s.must(err)
	request.Header = header
	response, err := (&http.Client{Timeout: time.Minute}).Do(request)
	s.must(err)
	defer response.Body.Close()
	head = response.Status + "\n"
	for _, name := range []string{"Content-Type", "Location", "Allow"} {
		if value := response.Header.Get(name); value != "" {
			head += name + ": " + value + "\n"
		}
	}
	if strings.HasPrefix(response.Header.Get("Content-Type"), "text/event-stream") {
		for lines := bufio.NewScanner(response.Body); lines.Scan(); {
			if first, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
				return head, first
			}
		}
	}
	content, err := io.ReadAll(response.Body)
	s.must(err)
	body = string(content)
	var granted struct{ Session, Hold string }
	if method == "POST" && json.Unmarshal(content, &granted) == nil {
		if granted.Hold != "" {
			s.variables["HOLD"] = granted.Hold
		} else if granted.Session != "" {
			s.variables["SESSION"] = granted.Session
			body = strings.ReplaceAll(body, granted.Session, "SECRET")
		}
	}
	if etag := response.Header.Get("ETag"); etag != "" {
		s.variables["ETAG"] = etag
	}
	return head, body
}

var masks = []struct {
	pattern *regexp.Regexp
	with    string
}{
	{regexp.MustCompile(`0x[0-9a-f]+`), "0x0"},
	{regexp.MustCompile(`127\.0\.0\.1:\d+`), "ADDRESS"},
	{regexp.MustCompile(`(/items/\d{3})-\d{19}`), "$1-NUMBER"},
	{regexp.MustCompile(`cox@[^"\s]+`), "CLIENT"},
	{regexp.MustCompile(`\d{4}-\d\d-\d\d[ T][\d:.]+|\w{3} \w{3} +\d+ [\d:]+ UTC \d+`), "TIME"},
	{regexp.MustCompile(`(fence|term) \d+`), "$1 0"},
	{regexp.MustCompile(`"(\w*(?:time|since|left|for|end)_ms|fence|term|writes)":\d+`), `"$1":0`},
	{regexp.MustCompile(`"(cluster_id|member_id|raft_term|\w*revision)":"\d+"`), `"$1":"0"`},
	{regexp.MustCompile(`"(message|detail|why|token)":"(?:[^"\\]|\\.)*"`), `"$1":"…"`},
}

func mask(text string) string {
	for _, m := range masks {
		text = m.pattern.ReplaceAllString(text, m.with)
	}
	return text
}

func compatibleLine(got, want string) bool {
	var g, w any
	return got == want || json.Unmarshal([]byte(got), &g) == nil && json.Unmarshal([]byte(want), &w) == nil && extends(g, w)
}

// extends reports whether two JSON values are equal, apart from additional fields in got.
func extends(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		object, ok := got.(map[string]any)
		for name, value := range want {
			field, present := object[name]
			ok = ok && present && extends(field, value)
		}
		return ok
	case []any:
		array, ok := got.([]any)
		return ok && slices.EqualFunc(array, want, extends)
	}
	return got == want
}
