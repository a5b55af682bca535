package guest

const (
	// AdmitLoad is the highest load at which a server admits a guest.
	AdmitLoad = 1.0 / 4

	// MaxLoad is the highest load at which a server keeps its guests. The rest of each limit absorbs
	// the growth of other clients while the guests leave.
	MaxLoad = 1.0 / 3
)

// Crowded is the reason that a server gives to a guest that it rejects or sends back.
const Crowded = "the server has no spare capacity for guests; return to the previous server"

// Load returns the used fraction of a limit. A limit of 0 is unlimited.
func Load[N int | int64](used, limit N) float64 {
	if limit == 0 {
		return 0
	}
	return float64(used) / float64(limit)
}
