package transport

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

func TestAFrameReaderAllocatesOnlyForWhatCame(t *testing.T) {
	for _, got := range []int{0, 1000, 100 << 10, 1 << 20} {
		input := append(hugeFrame(frameMessages, messagesBytesMax), make([]byte, got)...)
		const runs = 10
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for range runs {
			f := frameReader{r: bufio.NewReaderSize(bytes.NewReader(input), 4096)}
			if _, _, err := f.next(); !errors.Is(err, io.ErrUnexpectedEOF) && err != io.EOF {
				t.Fatal(err)
			}
		}
		runtime.ReadMemStats(&after)
		perRun := (after.TotalAlloc - before.TotalAlloc) / runs
		if limit := uint64(4*len(input) + growBytes + 8192); perRun > limit {
			t.Errorf("%d bytes of a frame of %d: allocated %d, limit %d", got, messagesBytesMax, perRun, limit)
		}
	}
}

func TestFramesRoundTripAndEveryFlippedBitIsNoticed(t *testing.T) {
	good := frame(frameMessages, []byte("some payload"))
	f := frameReader{r: bufio.NewReader(bytes.NewReader(slices.Concat(good, good)))}
	for range 2 {
		if kind, payload, err := f.next(); err != nil || kind != frameMessages || string(payload) != "some payload" {
			t.Fatalf("%v %q %v", kind, payload, err)
		}
	}
	if _, _, err := f.next(); err != io.EOF {
		t.Errorf("end: %v", err)
	}
	for bit := range 8 * len(good) {
		b := slices.Clone(good)
		b[bit/8] ^= 1 << (bit % 8)
		f := frameReader{r: bufio.NewReader(bytes.NewReader(b))}
		if _, _, err := f.next(); err == nil {
			t.Errorf("flipped bit %d was not noticed", bit)
		}
	}
}

func FuzzFrameReader(f *testing.F) {
	f.Add(frame(frameMessages, []byte("x")))
	f.Add(hugeFrame(frameChunk, 1<<20))
	f.Add(libraryBomb(1 << 62))
	f.Add(questionFrame(peerquery.Question{Replica: 1, Cluster: "c"}))
	f.Fuzz(func(t *testing.T, input []byte) {
		reader := frameReader{r: bufio.NewReader(bytes.NewReader(input))}
		for read := 0; ; {
			kind, payload, err := reader.next()
			if err != nil {
				return
			}
			if len(payload) == 0 || len(payload) > kind.bytesMax() {
				t.Fatalf("payload of %d bytes", len(payload))
			}
			again := frame(kind, payload)
			if !bytes.Equal(again, input[read:read+len(again)]) {
				t.Fatal("an accepted frame is not the one that its content gives")
			}
			read += len(again)
		}
	})
}

func FuzzPayloads(f *testing.F) {
	f.Add([]byte{0x0a, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f})
	f.Add(mustMarshal(f, &raftpb.MessageBatch{SourceAddress: "a:1", Requests: []raftpb.Message{message(raftpb.Replicate, "cmd")}}))
	f.Add(mustMarshal(f, &raftpb.Chunk{ShardID: shardID, ReplicaID: 1, From: 2, Data: make([]byte, 1024)}))
	f.Fuzz(func(t *testing.T, payload []byte) {
		v := newMessageFilter(shardID, 1, nil)
		if b, err := decodeBatch(payload); err == nil {
			v.batch(&b)
			for _, m := range b.Requests {
				if m.To != 1 || m.From == 0 || !fromPeers[m.Type] {
					t.Fatalf("let through: %+v", m)
				}
			}
		}
		if c, err := decodeChunk(payload); err == nil && v.chunk(&c) == nil && c.ReplicaID != 1 {
			t.Fatalf("let through: %+v", c)
		}
		decodeQuestion(payload)
		decodeAnswer(payload)
	})
}

// TestWhoIsWrongAtTheRaftPortIsNamed: the refusal says who has connected, and which address was wanted.
func TestWhoIsWrongAtTheRaftPortIsNamed(t *testing.T) {
	for says, want := range map[string]string{
		"GET /livez HTTP/1.1\r\nHost: a\r\n\r\n":                       "--admin-addr",
		"\x00\x00\x00\x30\x99\xa8coxswain\x01\x00\x00\xc0\xcd\x27\x10": "--client-addr",
		"\x00\x01\x02\x03 and more bytes":                              "bytes 00010203 are not the start of a frame",
	} {
		frames := frameReader{r: bufio.NewReader(strings.NewReader(says))}
		if _, _, err := frames.next(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", says, err, want)
		}
	}
}

// FuzzFramesBounded: a stream of frames with the right checksums allocates at most four times its bytes and 64 KiB, besides the
// buffer that a connection has, whatever the frames declare.
func FuzzFramesBounded(f *testing.F) {
	f.Add(frame(frameMessages, []byte("x")))
	f.Add(hugeFrame(frameChunk, 1<<20))
	f.Add(libraryBomb(1 << 62))
	f.Add(bytes.Repeat(frame(frameQuestion, []byte("12345678c")), 20))
	f.Fuzz(func(t *testing.T, input []byte) {
		input = bytes.Clone(input)
		for at := 0; at+frameHeaderBytes <= len(input) && bytes.Equal(input[at:at+4], frameMagic[:]); {
			// Whoever makes frames on purpose makes their checksums right.
			end := min(uint64(len(input)), uint64(at+frameHeaderBytes)+uint64(binary.LittleEndian.Uint32(input[at+8:])))
			binary.LittleEndian.PutUint32(input[at+12:], frameSum(input[at:at+12], input[at+frameHeaderBytes:end]))
			at = int(end)
		}
		buffered := bufio.NewReader(bytes.NewReader(input))
		testkit.AllocatesAtMost(t, 4*len(input)+growBytes+8<<10, func() {
			buffered.Reset(bytes.NewReader(input))
			reader := frameReader{r: buffered}
			for {
				kind, payload, err := reader.next()
				if err != nil {
					return
				}
				switch kind {
				case frameQuestion:
					_, _ = decodeQuestion(payload)
				case frameAnswer:
					_, _ = decodeAnswer(payload)
				case frameInfo:
					_, _ = decodeInfo(payload)
				}
			}
		})
	})
}
