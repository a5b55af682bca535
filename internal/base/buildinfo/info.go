package buildinfo

import (
	_ "embed" // for version.txt
	"regexp"
	"runtime/debug"
	"strings"
	"time"
)

// commitLength is the number of commit hash digits shown, the same as in Go's pseudo-versions.
const commitLength = 12

// Info describes the version and source of the running program.
type Info struct {
	Version string // such as v0.7.0
	Commit  string // first 12 digits of the commit hash; empty if unknown
	Date    string // commit time in UTC, in RFC 3339 format; empty if unknown
}

// Read returns this program's version and source.
func Read() Info {
	build, ok := debug.ReadBuildInfo()
	if !ok {
		build = new(debug.BuildInfo)
	}
	return of(build)
}

// untagged matches the end of a pseudo-version, which the go command generates for an untagged
// commit: v0.0.0-20260102030405-0123456789ab, followed by +dirty if files were modified.
var untagged = regexp.MustCompile(`[-.](\d{14})-([0-9a-f]{12})(\+.*)?$`)

//go:embed version.txt
var version string

func of(build *debug.BuildInfo) Info {
	i := Info{Version: "v" + strings.TrimSpace(version)}
	if m := untagged.FindStringSubmatch(build.Main.Version); m != nil {
		if date, err := time.Parse("20060102150405", m[1]); err == nil {
			i.Commit, i.Date = m[2], date.Format(time.RFC3339)
		}
	}
	for _, s := range build.Settings {
		switch s.Key {
		case "vcs.revision":
			i.Commit = s.Value[:min(len(s.Value), commitLength)]
		case "vcs.time":
			i.Date = s.Value
		}
	}
	return i
}

// String returns the version and the source, as --version prints them.
func (i Info) String() string { return i.Version + i.Source() }

// Source returns " (commit HASH, DATE)", or "" if the commit is unknown.
func (i Info) Source() string {
	if i.Commit == "" {
		return ""
	}
	return " (commit " + i.Commit + ", " + i.Date + ")"
}
