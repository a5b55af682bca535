package main

import _ "unsafe" // for go:linkname

// These two variables set the capacity of Dragonboat's in-memory entry slice, which it reallocates
// after nearly every commit. The default of 512 produces 45 KB of garbage each time, which doubles
// the latency of 1% of writes. They are set through linkname because Dragonboat reads overrides
// only from files in the working directory, and the server refuses to start with such files.
// They affect the whole process, so a program that embeds a server keeps the defaults.
//
//go:linkname newestEntriesRoom github.com/lni/dragonboat/v4/internal/raft.entrySliceSize
var newestEntriesRoom uint64

//go:linkname newestEntriesRoomMin github.com/lni/dragonboat/v4/internal/raft.minEntrySliceSize
var newestEntriesRoomMin uint64

func init() { newestEntriesRoom, newestEntriesRoomMin = 16, 4 }
