package health

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// noteDifferingSettings adds a notice to each report whose [Report].Settings differ from those of
// most servers. A server that does not report a setting, such as one of an older release, is not
// compared.
func (c *Cluster) noteDifferingSettings(now time.Time) {
	for _, s := range c.Servers {
		if s.Report == nil {
			continue
		}
		for _, flag := range slices.Sorted(maps.Keys(s.Report.Settings)) {
			usual := c.withUsualSetting(flag)
			if usual.Report.Settings[flag] != s.Report.Settings[flag] {
				s.Report.Notices = append(s.Report.Notices, Problem{
					Code: SettingsDiffer, Server: s.ID, Since: now,
					What: fmt.Sprintf("server %d differs from server %d in %s", s.ID, usual.ID, flag),
					Do:   "set it alike on all servers, or its effect depends on which one leads or serves a client",
				})
			}
		}
	}
}

// withUsualSetting returns a server that has the most common value of flag.
func (c *Cluster) withUsualSetting(flag string) (usual Server) {
	counts, most := map[string]int{}, 0
	for _, s := range c.Servers {
		if s.Report == nil {
			continue
		}
		if value, reported := s.Report.Settings[flag]; reported {
			counts[value]++
			if counts[value] > most {
				usual, most = s, counts[value]
			}
		}
	}
	return usual
}
