package consensus

import (
	"cmp"
	"fmt"
	"runtime/debug"

	"github.com/rs/zerolog"
)

const (
	dragonboatModule = "github.com/lni/dragonboat/v4"
	// dragonboatVersion is the version against which the assumptions in doc.go were reviewed.
	dragonboatVersion = "v4.0.0-20250723143628-076c7f6497dc"
)

// readBuildInfo is replaced in tests.
var readBuildInfo = debug.ReadBuildInfo

// checkDragonboat fails if the program links another version of Dragonboat. go.mod sets only a
// minimum, so an embedding program can select one unnoticed. A replacement is deliberate, and only
// causes a warning.
func checkDragonboat(log zerolog.Logger) error {
	info, ok := readBuildInfo()
	if !ok {
		return nil
	}
	const supported = dragonboatModule + "@" + dragonboatVersion
	for _, m := range info.Deps {
		if m.Path != dragonboatModule {
			continue
		}
		selected := cmp.Or(m.Replace, m)
		linked := selected.Path + "@" + selected.Version
		switch {
		case linked == supported:
		case m.Replace == nil:
			return fmt.Errorf("unsupported Dragonboat version %s; add to this program's go.mod: replace %s => %[2]s %s",
				m.Version, dragonboatModule, dragonboatVersion)
		default:
			log.Warn().Str("linked", linked).Str("supported", supported).
				Msg("unsupported Dragonboat version, which may lose writes or serve stale reads; pin the supported one in this program's go.mod")
		}
	}
	return nil
}
