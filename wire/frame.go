package wire

import "encoding/binary"

// frameHeadBytes is the size of a frame's length prefix.
const frameHeadBytes = 4

// FrameMark is the offset of an unfinished frame.
type FrameMark int

// BeginFrame appends a placeholder length prefix. The caller then appends the body and calls
// [EndFrame].
func BeginFrame(dst []byte) ([]byte, FrameMark) {
	return append(dst, 0, 0, 0, 0), FrameMark(len(dst))
}

// EndFrame fills in the length prefix at mark. The body is everything appended since [BeginFrame].
func EndFrame(dst []byte, mark FrameMark) []byte { return endFrameAround(dst, mark, 0) }

// endFrameAround is like EndFrame, but adds omitted to the length, for bytes that the caller sends
// separately.
func endFrameAround(dst []byte, mark FrameMark, omitted int) []byte {
	binary.BigEndian.PutUint32(dst[mark:], uint32(len(dst)-int(mark)-frameHeadBytes+omitted))
	return dst
}

// FrameBytes returns the size, in bytes, of the body that has been appended since [BeginFrame].
func FrameBytes(dst []byte, mark FrameMark) int { return len(dst) - int(mark) - frameHeadBytes }
