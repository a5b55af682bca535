package measure

import (
	"bytes"
	"fmt"
	"io"
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/metric"
)

var metricsByName = func() map[string]*metric.Description {
	byName := map[string]*metric.Description{}
	for _, d := range metric.Descriptions() {
		byName[d.Name] = &d
	}
	return byName
}()

// Describe writes samples, which are lines in the Prometheus text format in any order, to w. It
// groups the lines by metric, as the format requires, and precedes each group with its HELP and
// TYPE lines.
func Describe(w io.Writer, samples []byte) {
	type family struct {
		name  string
		lines [][]byte
	}
	var families []*family
	byName := map[string]*family{}
	for line := range bytes.Lines(samples) {
		if line[0] == '#' {
			continue
		}
		name := nameOf(line)
		f := byName[name]
		if f == nil {
			f = &family{name: name}
			families, byName[name] = append(families, f), f
		}
		f.lines = append(f.lines, line)
	}
	var out bytes.Buffer
	for _, f := range families {
		if m := metricsByName[f.name]; m != nil {
			fmt.Fprintf(&out, "# HELP %s %s\n# TYPE %s %s\n", m.Name, m.Help, m.Name, m.Type)
		}
		for _, line := range f.lines {
			out.Write(line)
		}
	}
	_, _ = w.Write(out.Bytes()) // fails only if the client has disconnected
}

// nameOf returns the name of the metric that a line belongs to, without the _bucket, _sum or _count
// suffix of a histogram or summary.
func nameOf(line []byte) string {
	name := string(line)
	if end := strings.IndexAny(name, "{ \n"); end >= 0 {
		name = name[:end]
	}
	for _, suffix := range []string{"_bucket", "_sum", "_count"} {
		base, ok := strings.CutSuffix(name, suffix)
		if m := metricsByName[base]; ok && m != nil && (m.Type == "histogram" || m.Type == "summary") {
			return base
		}
	}
	return name
}
