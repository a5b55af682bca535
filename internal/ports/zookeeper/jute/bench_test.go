package jute

import (
	"strconv"
	"testing"
)

func BenchmarkDecodeRequest(b *testing.B) {
	for _, name := range []string{"getData", "setData", "create", "multi"} {
		b.Run(name, func(b *testing.B) {
			body := AppendRequest(nil, requests()[name])[lengthBytes:]
			var r Request
			b.ReportAllocs()
			for b.Loop() {
				if err := r.Decode(body); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func BenchmarkAppendResponse(b *testing.B) {
	for _, name := range []string{"getData", "setData", "create", "multi"} {
		b.Run(name, func(b *testing.B) {
			r := responses()[name]
			var frame []byte
			b.ReportAllocs()
			for b.Loop() {
				frame = AppendResponse(frame[:0], header, r)
			}
		})
	}
}

// HBase sends multis of ten thousand deletes.
func BenchmarkLongMulti(b *testing.B) {
	multi := &Request{Op: OpMulti}
	for i := range 10_000 {
		multi.AddPart(&Request{Op: OpDelete, Path: "/hbase/replication/rs/" + strconv.Itoa(i), Version: -1})
	}
	body := AppendRequest(nil, multi)[lengthBytes:]
	var r Request
	b.SetBytes(int64(len(body)))
	b.ReportAllocs()
	for b.Loop() {
		if err := r.Decode(body); err != nil {
			b.Fatal(err)
		}
		for _, part := range r.Parts() {
			if part.Version != -1 {
				b.Fatal(part)
			}
		}
	}
}
