package tokentext

import "testing"

func TestMatches(t *testing.T) {
	for secret, want := range map[string]bool{
		New("web"):                       true,
		"web:ABCDEFGHIJKLMNOPQRSTUV2345": true, // rotated by 0.7.0
		New("other"):                     false,
		New("web") + "x":                 false,
		"web:correct horse":              false,
		"":                               false,
	} {
		if got := Matches("web", secret); got != want {
			t.Errorf("Matches(%q) = %t, want %t", secret, got, want)
		}
	}
}
