package transport

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/coxswain-io/coxswain/internal/consensus/addressbook"
	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
)

// Servers of different releases send each other frames. testdata/frames.txt has one of each kind, as a name and hexadecimal digits. Its
// lines never change; a new kind adds one.
func TestGoldenFrames(t *testing.T) {
	text, err := os.ReadFile("testdata/frames.txt")
	if err != nil {
		t.Fatal(err)
	}
	kept := map[string][]byte{}
	for line := range strings.Lines(string(text)) {
		name, digits, _ := strings.Cut(strings.TrimSpace(line), " ")
		if kept[name], err = hex.DecodeString(digits); err != nil {
			t.Fatal(err)
		}
	}
	question := peerquery.Question{Replica: 3, Cluster: "blue"}
	answer := peerquery.Answer{Replica: 2, Cluster: "blue", FirstStart: true, Final: true, HasRun: true, WaitsToJoin: true, Role: peerquery.RoleRemoved}
	batch := raftpb.MessageBatch{DeploymentId: 5, SourceAddress: "10.0.0.2:7281", Requests: []raftpb.Message{
		{Type: raftpb.Replicate, ShardID: shardID, From: 2, To: 1, Term: 3, LogTerm: 2, LogIndex: 40, Commit: 39, Entries: []raftpb.Entry{
			{Type: raftpb.ApplicationEntry, Index: 41, Term: 3, Key: 7, Cmd: []byte("command")},
		}},
		{Type: raftpb.Heartbeat, ShardID: shardID, From: 2, To: 1, Term: 3, Commit: 39, Hint: 1, HintHigh: 2},
	}}
	chunk := raftpb.Chunk{ShardID: shardID, ReplicaID: 1, From: 2, ChunkId: 1, ChunkSize: 4, ChunkCount: 2, Data: []byte("data"), Index: 40,
		Term: 3, Membership: raftpb.Membership{ConfigChangeId: 9, Addresses: map[uint64]string{1: "10.0.0.1:7281"}}, Filepath: "snapshot-28.gbsnap",
		FileSize: 1028, DeploymentId: 5, FileChunkId: 1, FileChunkCount: 2}
	servers := map[uint64]addressbook.Entry{2: {Name: "10.0.0.2:7281", Addr: "b.example.org:7281", Moves: 1}}
	for _, c := range []struct {
		name   string
		kind   frameKind
		frame  []byte
		value  any
		decode func(payload []byte) (any, error)
	}{
		{"question", frameQuestion, questionFrame(question), question, func(b []byte) (any, error) { return decodeQuestion(b) }},
		{"answer", frameAnswer, answerFrames(answer), answer, func(b []byte) (any, error) { return decodeAnswer(b) }},
		{"messages", frameMessages, frame(frameMessages, mustMarshal(t, &batch)), batch, func(b []byte) (any, error) { return decodeBatch(b) }},
		{"chunk", frameChunk, frame(frameChunk, mustMarshal(t, &chunk)), chunk, func(b []byte) (any, error) { return decodeChunk(b) }},
		{"servers", frameServers, frame(frameServers, addressbook.Marshal(servers)), servers, func(b []byte) (any, error) { return addressbook.Decode(b) }},
		{"read-question", frameReadQuestion, frame(frameReadQuestion, readQuestion{9, 2, 1}.appendTo(nil)), readQuestion{9, 2, 1},
			func(b []byte) (any, error) { return decodeReadQuestion(b) }},
		{"read-answer", frameReadAnswer, frame(frameReadAnswer, appendReadAnswer(nil, 9, leading)), leading,
			func(b []byte) (any, error) { _, a, err := decodeReadAnswer(b); return a, err }},
		{"entry", frameEntry, frame(frameEntry, handover{2, 1, []byte("entry")}.appendTo(nil)), handover{2, 1, []byte("entry")},
			func(b []byte) (any, error) { return decodeHandover(b) }},
		{"level", frameLevel, levelFrame(2), uint64(2), func(b []byte) (any, error) { return decodeLevel(b) }},
	} {
		if !bytes.Equal(c.frame, kept[c.name]) {
			t.Errorf("%s: the bytes have changed, and servers of other releases do not understand them\ngot  %x\nwant %x", c.name, c.frame, kept[c.name])
		}
		frames := frameReader{r: bufio.NewReader(bytes.NewReader(kept[c.name]))}
		kind, payload, err := frames.next()
		if err != nil || kind != c.kind {
			t.Fatalf("%s: kind %d, %v", c.name, kind, err)
		}
		if got, err := c.decode(payload); err != nil || !reflect.DeepEqual(got, c.value) {
			t.Errorf("%s:\ngot  %+v\nwant %+v\n%v", c.name, got, c.value, err)
		}
	}
}
