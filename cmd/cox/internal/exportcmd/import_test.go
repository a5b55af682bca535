package exportcmd

import (
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
)

func TestExposureRules(t *testing.T) {
	bob, err := access.ParseList("user:bob:r")
	if err != nil {
		t.Fatal(err)
	}
	var open protection
	team, secured := protection{namespaced: true}, protection{loginsRequired: true}
	for _, test := range []struct {
		was, is protection
		want    string
	}{
		{open, open, ""},
		{open, team, ""},
		{team, team, ""},
		{team, open, "it was in a namespace"},
		{team, secured, "it was in a namespace"},
		{secured, secured, ""},
		{secured, team, ""},
		{secured, open, "anonymous clients"},
		{secured, protection{acl: bob}, ""},
		{secured, protection{acl: access.Open()}, "anonymous clients"},
		{protection{acl: bob}, protection{acl: bob}, ""},
		{protection{acl: bob}, protection{acl: bob, namespaced: true}, "its ACL"},
		{protection{acl: access.Open()}, team, ""},
		{protection{acl: bob, namespaced: true}, team, ""},
	} {
		if got := exposure(test.was, test.is); !strings.HasPrefix(got, test.want) || test.want == "" && got != "" {
			t.Errorf("from %+v to %+v: %q, want %q", test.was, test.is, got, test.want)
		}
	}
}
