package statuscmd

import (
	"runtime"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/base/buildinfo"
)

func VersionVerb() *command.Verb {
	return &command.Verb{
		Name:    "version",
		Group:   "Help",
		Summary: "print the version of cox",
		Details: `  version`,
		Run: func(c *command.Call) error {
			build := buildinfo.Read()
			return c.Print(&VersionRecord{build.Version, runtime.Version(), build.Commit, build.Date})
		},
	}
}

type VersionRecord struct {
	Version    string `json:"version"`     // the release
	Go         string `json:"go"`          // the Go version that built it
	Commit     string `json:"commit"`      // the source commit
	CommitDate string `json:"commit_date"` // the date of that commit
}

func (r *VersionRecord) PrintText(o *render.Output) {
	o.Printf("cox %s, %s%s\n", r.Version, r.Go, buildinfo.Info{Commit: r.Commit, Date: r.CommitDate}.Source())
}
