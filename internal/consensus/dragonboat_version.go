package consensus

import (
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

// warnOfOtherDragonboat logs a warning if the program links another version of Dragonboat or a
// replacement. go.mod sets only a minimum, so an embedding program can select one unnoticed.
func warnOfOtherDragonboat(log zerolog.Logger) {
	info, ok := readBuildInfo()
	if !ok {
		return
	}
	for _, m := range info.Deps {
		if m.Path != dragonboatModule {
			continue
		}
		if m.Replace != nil {
			m = m.Replace
		}
		if m.Path != dragonboatModule || m.Version != dragonboatVersion {
			log.Warn().Str("linked", m.Path+"@"+m.Version).Str("supported", dragonboatModule+"@"+dragonboatVersion).
				Msg("unsupported Dragonboat version, which may lose writes or serve stale reads; pin the supported one in this program's go.mod")
		}
	}
}
