package scale

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"text/tabwriter"
)

var sizes = flag.String("scale.sizes", "", "run TestReport with these numbers of participants, such as 100,1000")

// TestReport prints each cost at each size, and the ratio between the last two.
func TestReport(t *testing.T) {
	if *sizes == "" {
		t.Skip("run by make scale")
	}
	r := report{values: map[row]map[int]float64{}}
	for field := range strings.SplitSeq(*sizes, ",") {
		n, err := strconv.Atoi(field)
		if err != nil || n < 1 {
			t.Fatalf("invalid size %q", field)
		}
		r.sizes = append(r.sizes, n)
	}
	for _, s := range scenarios {
		r.run(t, s.name, s.max, func(t *testing.T, n int) {
			synctest.Test(t, func(t *testing.T) {
				c := measure(t, n, s.run)
				r.add(s.name, "requests", n, c.requests)
				r.add(s.name, "writes", n, c.writes)
				r.add(s.name, "bytes", n, c.bytes)
			})
		})
	}
	for _, s := range loads {
		r.run(t, s.name, 1000, func(t *testing.T, n int) {
			s.run(t, n, func(unit string, value float64) { r.add(s.name, unit, n, value) })
		})
	}
	r.run(t, "fan-out", 1000, r.fanOut)
	r.print()
}

type row struct{ name, unit string }

type report struct {
	sizes  []int
	rows   []row
	values map[row]map[int]float64 // by size
}

// run calls f in a subtest for each size up to limit, if that is not 0.
func (r *report) run(t *testing.T, name string, limit int, f func(*testing.T, int)) {
	t.Run(name, func(t *testing.T) {
		for _, n := range r.sizes {
			if limit == 0 || n <= limit {
				t.Run(strconv.Itoa(n), func(t *testing.T) { f(t, n) })
			}
		}
	})
}

func (r *report) add(name, unit string, size int, value float64) {
	key := row{name, unit}
	if !slices.Contains(r.rows, key) {
		r.rows, r.values[key] = append(r.rows, key), map[int]float64{}
	}
	r.values[key][size] = value
}

// fanOut adds the results of TestFanOut, whose usual size corresponds to 100 participants.
func (r *report) fanOut(t *testing.T, n int) {
	if n < 100 {
		t.Skip("below the usual size")
	}
	out, err := exec.CommandContext(t.Context(), "go", "test", "../process", "-count=1", "-v", "-timeout=0",
		"-run=^TestFanOut$", fmt.Sprint("-fanout=", n/100)).CombinedOutput()
	results := regexp.MustCompile(`scale: (.+): ([0-9.]+) (.+)`).FindAllStringSubmatch(string(out), -1)
	if err != nil || len(results) == 0 {
		t.Errorf("%d results, error %v:\n%s", len(results), err, out)
	}
	for _, m := range results {
		value, _ := strconv.ParseFloat(m[2], 64)
		r.add(m[1], m[3], n, value)
	}
}

func (r *report) print() {
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	defer w.Flush()
	fmt.Fprint(w, "SCENARIO\tCOST")
	for _, n := range r.sizes {
		fmt.Fprintf(w, "\t%9s", fmt.Sprint("N=", n))
	}
	fmt.Fprintln(w, "\tRATIO")
	for i, key := range r.rows {
		if i == 0 || r.rows[i-1].name != key.name {
			fmt.Fprint(w, key.name)
		}
		fmt.Fprint(w, "\t", key.unit)
		var previous, last float64
		for _, n := range r.sizes {
			if value, measured := r.values[key][n]; measured {
				previous, last = last, value
				fmt.Fprintf(w, "\t%9.1f", value)
			} else {
				fmt.Fprintf(w, "\t%9s", "-")
			}
		}
		if fmt.Fprint(w, "\t"); previous > 0 {
			fmt.Fprintf(w, "%5.1f", last/previous)
		}
		fmt.Fprintln(w)
	}
}
