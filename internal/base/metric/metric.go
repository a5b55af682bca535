package metric

import (
	"fmt"
	"io"
	"strings"
	"sync/atomic"
)

// Description is the metadata of a metric.
type Description struct {
	Name  string
	Type  string // counter, gauge, histogram or summary
	Help  string
	Group string // the table of the manual that lists it
	Alert string // a suggested alert condition for the manual, in Markdown; may be empty
}

// These are complete after package initialization.
var (
	descriptions []Description
	counterNames []Name // indexed by Counter
)

// Descriptions returns every metric of /metrics.
func Descriptions() []Description { return descriptions }

// Name is a metric name with optional labels. The code that owns the value writes it on each
// scrape.
type Name string

// A group is a set of related metrics.
type group string

func (g group) declare(kind, name, help, alert string) Name {
	descriptions = append(descriptions, Description{name, kind, help, string(g), alert})
	return Name(name)
}

// With returns n with one more label.
func (n Name) With(label, value string) Name {
	if open, ok := strings.CutSuffix(string(n), "}"); ok {
		return Name(fmt.Sprintf("%s,%s=%q}", open, label, value))
	}
	return Name(fmt.Sprintf("%s{%s=%q}", n, label, value))
}

// Write writes a sample in the Prometheus text format.
func (n Name) Write(w io.Writer, v float64) { fmt.Fprintf(w, "%s %g\n", n, v) }

// WriteUint is like Write, but never rounds or uses an exponent.
func (n Name) WriteUint(w io.Writer, v uint64) { fmt.Fprintf(w, "%s %d\n", n, v) }

// Counter is a counter whose value is stored in [Counters].
type Counter int

func (g group) counter(name, help, alert string) Counter {
	return newSeries(g.declare("counter", name, help, alert))
}

func newSeries(n Name) Counter {
	counterNames = append(counterNames, n)
	return Counter(len(counterNames) - 1)
}

// CounterVec is a counter with one label, whose values are fixed.
type CounterVec struct{ byValue map[string]Counter }

func (g group) counterVec(name, help, alert, label string, values ...string) CounterVec {
	n, v := g.declare("counter", name, help, alert), CounterVec{map[string]Counter{}}
	for _, value := range values {
		v.byValue[value] = newSeries(n.With(label, value))
	}
	return v
}

// With returns the counter for a label value. It panics if the value was not declared.
func (v CounterVec) With(value string) Counter {
	c, ok := v.byValue[value]
	if !ok {
		panic("undeclared label value " + value)
	}
	return c
}

// Counters holds the counter values of one server; a process may run several. It is safe for
// concurrent use.
type Counters []atomic.Uint64

// NewCounters returns all declared counters at zero.
func NewCounters() Counters { return make(Counters, len(counterNames)) }

// Inc adds 1 to c.
func (cs Counters) Inc(c Counter) { cs[c].Add(1) }

// Add adds n to c.
func (cs Counters) Add(c Counter, n int) { cs[c].Add(uint64(n)) }

// Write writes all counters in the Prometheus text format.
func (cs Counters) Write(w io.Writer) {
	for c, name := range counterNames {
		name.WriteUint(w, cs[c].Load())
	}
}
