package health

import (
	"slices"
	"testing"
)

func TestSettingsDiffer(t *testing.T) {
	for name, c := range map[string]struct {
		values []string // each server's --audit-log; "" if it does not report one
		want   []string
	}{
		"alike":            {values: []string{"on", "on", "on"}},
		"an older release": {values: []string{"", "on", "on"}},
		"the last":         {[]string{"on", "on", "off"}, []string{"server 3 differs from server 2 in --audit-log"}},
		"the first":        {[]string{"off", "on", "on"}, []string{"server 1 differs from server 3 in --audit-log"}},
		"a tie":            {[]string{"off", "on"}, []string{"server 2 differs from server 1 in --audit-log"}},
	} {
		cluster := Cluster{Servers: []Server{{ID: 9}}}
		for i, value := range c.values {
			sent := Report{Ready: true}
			if value != "" {
				sent.Settings = map[string]string{"--audit-log": value}
			}
			received, err := UnmarshalReport(sent.Marshal())
			if err != nil {
				t.Fatal(err)
			}
			cluster.Servers = append(cluster.Servers, Server{ID: uint64(i + 1), Answers: true, Report: received})
		}
		cluster.Complete()
		var got []string
		for _, notice := range cluster.Notices {
			got = append(got, notice.What)
		}
		if !slices.Equal(got, c.want) || len(cluster.Problems) > 0 {
			t.Errorf("%s: got notices %q and problems %v, want notices %q", name, got, cluster.Problems, c.want)
		}
	}
}
