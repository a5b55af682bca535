package takeover

import (
	"fmt"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zkimport"
	"github.com/coxswain-io/coxswain/internal/base/printable"
)

// quotaAdvice returns a line for each of ZooKeeper's quotas, which a take-over does not copy, with
// the command that sets it again.
func (s *source) quotaAdvice() (lines []string) {
	quotas, unsupported := zkimport.QuotasOf(s.Quotas())
	for _, q := range quotas {
		line := "a quota is not taken over; after the switch, run cox setquota"
		for _, option := range []struct {
			name  string
			limit int64
		}{{"-n", q.Nodes.Soft}, {"-b", q.Bytes.Soft}, {"-N", q.Nodes.Hard}, {"-B", q.Bytes.Hard}} {
			if option.limit > 0 {
				line += fmt.Sprintf(" %s %d", option.name, option.limit)
			}
		}
		lines = append(lines, line+" "+printable.ShellWord(q.Path))
	}
	for _, p := range unsupported {
		lines = append(lines, p.String())
	}
	return lines
}
