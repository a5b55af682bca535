package disk

import "github.com/rs/zerolog"

// shardID is the number of the Raft group.
const shardID = 1

func newRaftFS(files FileSystem) *RaftFS { return NewRaftFS(files, zerolog.Nop(), nil) }
