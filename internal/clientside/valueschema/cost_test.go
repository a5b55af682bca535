//go:build unix

package valueschema_test

import (
	"fmt"
	"sort"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/clientside/valueschema"
)

// repeat joins n copies of item with commas, and replaces § in each by its index.
func repeat(n int, item string) string {
	items := make([]string, n)
	for i := range items {
		items[i] = strings.ReplaceAll(item, "§", fmt.Sprint(i))
	}
	return strings.Join(items, ",")
}

func nest(n int, open, inner, end string) string {
	return strings.Repeat(open, n) + inner + strings.Repeat(end, n)
}

func array(n int, item string) string  { return "[" + repeat(n, item) + "]" }
func object(n int, item string) string { return "{" + repeat(n, item) + "}" }
func text(n int, unit string) string   { return `"` + strings.Repeat(unit, n) + `"` }

// worstCases makes a schema and a value whose check takes longer as n grows.
var worstCases = map[string]func(n int) (schema, value string){
	"typical": func(n int) (string, string) {
		return generated, `{"tenants":{"a":` + object(n, `"tenant-§":{"port":80,"name":"example"}`) + `}}`
	},
	"unchecked": func(n int) (string, string) { return `{"type":"string"}`, array(n, `{}`) },
	"items":     func(n int) (string, string) { return `{"items":{}}`, array(n, `0`) },
	"last item": func(n int) (string, string) { return `{"items":{"type":"null"}}`, "[" + repeat(n, "null") + ",1]" },
	"bounds": func(n int) (string, string) {
		return `{"items":{"minimum":0,"maximum":7.1,"multipleOf":0.5}}`, array(n, `1.5`)
	},
	"extreme bounds": func(n int) (string, string) { return `{"contains":{"minimum":1.7e308}}`, array(n, `5e-324`) },
	"failed bounds":  func(n int) (string, string) { return `{"contains":{"minimum":1.1}}`, array(n, `0.1`) },
	"enum": func(n int) (string, string) {
		return `{"contains":{"enum":` + array(1000, "§.1") + `}}`, array(n, `0.3`)
	},
	"extreme enum": func(n int) (string, string) {
		return `{"items":{"enum":[` + repeat(1000, "0") + `,5e-324]}}`, array(n, `5e-324`)
	},
	"required": func(n int) (string, string) {
		return `{"contains":{"required":` + array(1000, `"§"`) + `}}`, array(n, `{}`)
	},
	"properties": func(n int) (string, string) {
		return `{"items":{"properties":` + object(900, `"§":{}`) + `}}`, array(n, `{}`)
	},
	"annotations": func(n int) (string, string) {
		return nest(30, `{"allOf":[`, `{"additionalProperties":{}}`, `]}`), object(n, `"§":0`)
	},
	"quoted values": func(n int) (string, string) {
		return `{"anyOf":` + array(100, `{"type":"null"}`) + `}`, object(n, `"§":0.1`)
	},
	"quoted string": func(n int) (string, string) {
		return nest(30, `{"allOf":[`, `{"maxLength":0}`, `]}`), text(n, "\u0080")
	},
	"nested errors": func(n int) (string, string) {
		return `{"contains":` + nest(30, `{"anyOf":[`, `{"enum":[`+text(30000, "a")+`]}`, `]}`) + `}`, array(n, "0")
	},
	"nested items": func(n int) (string, string) {
		return nest(30, `{"items":`, `{"type":"null"}`, `}`), nest(30, "[", repeat(n, "null")+",1", "]")
	},
	"exponential": func(n int) (string, string) {
		defs := `"0":{"type":"null"}`
		for i := range 13 {
			defs += fmt.Sprintf(`,"%d":{"anyOf":%s}`, i+1, array(min(n, 30), fmt.Sprintf(`{"$ref":"#/$defs/%d"}`, i)))
		}
		return `{"$defs":{` + defs + `},"$ref":"#/$defs/8"}`, "1"
	},
	"unique numbers": func(n int) (string, string) { return `{"uniqueItems":true}`, array(n, `§.1`) },
	"equal hashes": func(n int) (string, string) {
		items := make([]string, n)
		for i := range items {
			items[i] = "[" + strings.NewReplacer("0", "null,", "1", "false,").Replace(fmt.Sprintf("%016b", i)) + "0]"
		}
		return `{"uniqueItems":true}`, "[" + strings.Join(items, ",") + "]"
	},
	"long match":  func(n int) (string, string) { return `{"pattern":"(a?){500}b"}`, text(n, "a") },
	"short match": func(n int) (string, string) { return `{"pattern":"(a*)*[bc]"}`, text(n, "a") },
	"class match": func(n int) (string, string) { return `{"pattern":"(?i)[a-z]{500}0"}`, text(n, "k") },
	"key matches": func(n int) (string, string) {
		return `{"patternProperties":` + object(100, `".*x§":{}`) + `,"additionalProperties":{}}`, object(n, `"§":0`)
	},
	"few patterns": func(n int) (string, string) {
		return `{"properties":` + object(900, `"p§":{}`) + `,"patternProperties":{"x":{}},"additionalProperties":{}}`, object(n, `"§":0`)
	},
	"subschemas": func(n int) (string, string) {
		return `{"allOf":` + array(n, `{"type":"null","const":null,"enum":[null],"$ref":"#/$defs/a"}`) + `,"$defs":{"a":{}}}`, "null"
	},
	"large programs": func(n int) (string, string) { return `{"allOf":` + array(n, `{"pattern":"^\\w{0,400}$"}`) + `}`, "0" },
	"large classes": func(n int) (string, string) {
		return `{"patternProperties":` + object(n, `"(?i)^[\\pL\\pN]{0,9}§$":{}`) + `}`, "0"
	},
	"folded classes": func(n int) (string, string) {
		return `{"patternProperties":` + object(n, `"(?i)[`+strings.Repeat(`A-~\\w`, 150)+`]§":{}`) + `}`, "0"
	},
}

func isRefused(schema, value string) bool {
	err := valueschema.Check([]byte(schema), []byte(value))
	return len(value) > 1<<20 || err != nil && strings.Contains(err.Error(), "the limit")
}

func TestCheckRefusesCostlyInput(t *testing.T) {
	for name, n := range map[string]int{"exponential": 10, "long match": 100_000, "equal hashes": 2000, "large programs": 500, "items": 200_000} {
		if !isRefused(worstCases[name](n)) {
			t.Errorf("%s: size %d was checked", name, n)
		}
	}
	if isRefused(worstCases["typical"](3000)) {
		t.Error("3,000 tenants were refused")
	}
}

// BenchmarkWorstCases times the largest input of each kind that is not refused. None may take
// more than 0.2 s of CPU time.
func BenchmarkWorstCases(b *testing.B) {
	for name, input := range worstCases {
		b.Run(name, func(b *testing.B) {
			n := 1
			for !isRefused(input(n)) {
				n *= 2
			}
			n = n/2 + n/32*sort.Search(16, func(i int) bool { return isRefused(input(n/2 + n/32*(i+1))) })
			schema, value := input(n)
			start := cpuTime(b)
			for b.Loop() {
				_ = valueschema.Check([]byte(schema), []byte(value))
			}
			b.ReportMetric((cpuTime(b)-start).Seconds()*1000/float64(b.N), "cpu-ms/op")
			b.ReportMetric(float64(n), "n")
		})
	}
}

// BenchmarkRefusal times the largest values, which exceed the limit.
func BenchmarkRefusal(b *testing.B) {
	for _, item := range []string{"{}", "0", "5e-324", "2.4703282292062327208e-324"} {
		value := []byte(array(1<<20/(len(item)+1), item))
		b.Run(item, func(b *testing.B) {
			start := cpuTime(b)
			for b.Loop() {
				_ = valueschema.Check([]byte(`{"items":{}}`), value)
			}
			b.ReportMetric((cpuTime(b)-start).Seconds()*1000/float64(b.N), "cpu-ms/op")
		})
	}
}

func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
