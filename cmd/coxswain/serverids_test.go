package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestPreferredLeadersSetting(t *testing.T) {
	for text, valid := range map[string]bool{"2,1": true, "2, 1": true, "[2, 1]": true, "0": false, "2,2": false, "east": false, "-1": false} {
		o := &options{texts: map[string]string{}}
		err := o.mergeConfig([]byte("preferred-leaders: " + text))
		if (err == nil) != valid || valid && !slices.Equal(o.PreferredLeaders, []uint64{2, 1}) {
			t.Errorf("%q: got %v, %v", text, o.PreferredLeaders, err)
		}
	}
}

func FuzzServerIDs(f *testing.F) {
	f.Add("3, 1,2")
	f.Fuzz(func(t *testing.T, text string) {
		ids, _ := serverIDs(text)
		if again, err := serverIDs(strings.Trim(fmt.Sprint(ids), "[]")); err != nil || !slices.Equal(again, ids) {
			t.Errorf("%q parses as %v, and then as %v, %v", text, ids, again, err)
		}
	})
}
