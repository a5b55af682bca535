package overlay

// Race returns the replacements that keep the race detector from crashing in a testing/synctest
// bubble. Go 1.26 runs all of a bubble's timers under one detector context, which is not safe for
// concurrent use, yet any goroutine runs a channel's timer that is already due. Such timers get
// their P's context instead, as outside a bubble. Go 1.27 has fixed this, and needs no replacements.
func Race() []Replacement {
	if !isGo126() {
		return nil
	}
	return []Replacement{
		{
			File: "GOROOT/runtime/time.go",
			Old:  "if bubble == nil {\n\t\t\ttsLocal =",
			New:  "if bubble == nil || t.ts == nil {\n\t\t\ttsLocal =",
		},
		{
			File: "GOROOT/runtime/time.go",
			Old:  "if bubble == nil {\n\t\t\tgp.racectx =",
			New:  "if bubble == nil || ts == nil {\n\t\t\tgp.racectx =",
		},
	}
}
