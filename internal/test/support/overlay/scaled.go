package overlay

import (
	"fmt"
	"time"
)

// HeadroomNodes and HeadroomBytes are the headroom of a small quota.
const HeadroomNodes, HeadroomBytes = 4, 80

// The limits of a deterministic build that checks depend on.
const (
	// KeyRetention is how long idempotency keys are kept.
	KeyRetention = 6 * time.Second
	// ExpireNodes is the number of ephemeral nodes that ends a step of session expiry.
	ExpireNodes = 3
	// ReaperMarks is the number of ticks with writes for which the leader times TTLs itself.
	ReaperMarks = 100
)

// scaled shrinks the product's constants, so that a run of a few hundred small writes fills
// windows, evicts history, and needs several steps for work that is done in parts.
func scaled() []Replacement {
	return []Replacement{
		scale("server/backlog.go", "backlogWeightMax", 4),
		scale("server/backlog.go", "backlogBytesMax", 2<<10),
		scale("server/conn_send.go", "eventWindowBytes", 100),
		scale("server/conn_send.go", "eventWindowTightBytes", 50),
		scale("server/backlog.go", "promptEventsMax", 1),
		scale("server/internal/outbox/frames.go", "ChunkBytes", 60),
		scale("server/backlog.go", "turnEvents", 1),
		scale("server/internal/bulk/window.go", "sizeMin", 9<<10),
		scale("server/internal/bulk/window.go", "sizeUnknown", 16<<10),
		scale("server/internal/bulk/window.go", "sizeIdle", 24<<10),
		scale("server/internal/bulk/window.go", "sizeStale", 24<<10),
		scale("internal/core/state/limits.go", "uploadRetentionMS", 6000),
		scale("internal/ports/etcd/watch.go", "progressEvery", int64(400*time.Millisecond)),
		scale("internal/standby/mirror/mirror.go", "retryPause", int64(200*time.Millisecond)), // it follows each replicateDeletesMax
		scale("internal/consensus/disk/limits.go", "logBufferBytes", 8<<10),
		scale("internal/consensus/disk/limits.go", "segmentZeros", 48<<10),
		{File: "internal/consensus/internal/timing/offers.go", Old: "offersRTTMin = 5 * time.Millisecond", New: "offersRTTMin = time.Millisecond / 2"},
		scale("internal/consensus/transport/limits.go", "growBytes", 4<<10),
		scale("internal/consensus/transport/limits.go", "windowBytes", 48<<10),
		scale("internal/ports/native/changes.go", "batchBytes", 600),
		scale("internal/core/state/limits.go", "keyRetentionMS", KeyRetention.Milliseconds()),
		scale("internal/core/state/limits.go", "snapshotChunkBytes", 2<<10),
		scale("server/internal/treeloader/loader.go", "loaderBatchRecords", 16),
		scale("internal/core/watch/limits.go", "RingBytes", 24<<10),
		scale("internal/core/watch/limits.go", "StepChangesMax", 16),
		scale("session/limits.go", "ExpirePerAdvance", 2),
		scale("session/limits.go", "ExpirePerTick", 2),
		scale("session/limits.go", "ExpireNodes", ExpireNodes),
		scale("server/internal/reaper/marks.go", "marksMax", ReaperMarks),
		scale("server/replica_history.go", "historyBlockBytes", 512),
		scale("server/replica_history.go", "historyLongBlockBytes", 1<<10),
		{File: "internal/core/watch/saved.go", Old: "const savedChangesMax = ", New: "const savedChangesMax = 48 // "},
		scale("session/limits.go", "Window", 8),
		scale("wire/mirror_batch.go", "MirrorBatchBytesMax", 1200),
		scale("znode/headroom.go", "quotaHeadroomBytesMin", HeadroomBytes),
		scale("znode/headroom.go", "quotaHeadroomNodesMin", HeadroomNodes),
		scale("znode/release.go", "releaseNodesMax", 4),
		scale("znode/replicate.go", "replicateDeletesMax", 8),
		{ // the real budget exceeds the depth of any tree, so it always reaches a first leaf
			File: "znode/replicate.go", Old: "all = p.deletes > 0",
			New: "all = p.deletes > 0 || len(p.Changes) == 0 && !slices.ContainsFunc(places, func(at *place) bool { return at.node.children() == 0 })",
		},
		scale("server/resources_memory.go", "dropTreeShare", 1<<30),
		scale("internal/core/deletions/record.go", "entriesMax", 48),
		{File: "internal/core/kv/watch.go", Old: "const pollChangesMax, pollBytesMax = ", New: "const pollChangesMax, pollBytesMax = 4, 1 << 10 // "},
	}
}

// scale sets a constant of a const block, whatever its value was.
func scale(file, name string, value int64) Replacement {
	declaration := "\t" + name + " " // gofmt may align the equals sign
	return Replacement{File: file, Old: declaration, New: fmt.Sprintf("%s= %d // ", declaration, value)}
}
