package jute

import (
	"encoding/binary"

	"github.com/coxswain-io/coxswain/znode"
)

// BeginFrame appends a placeholder length prefix and returns its offset, to be passed to
// [EndFrame].
func BeginFrame(dst []byte) (_ []byte, start int) {
	return append(dst, 0, 0, 0, 0), len(dst)
}

// EndFrame fills in the length prefix at start. The body is the rest of dst.
func EndFrame(dst []byte, start int) []byte {
	binary.BigEndian.PutUint32(dst[start:], uint32(len(dst)-start-lengthBytes))
	return dst
}

// AppendBool appends a boolean as one byte, 0 or 1.
func AppendBool(dst []byte, b bool) []byte {
	if b {
		return append(dst, 1)
	}
	return append(dst, 0)
}

// AppendInt appends a 4-byte integer.
func AppendInt(dst []byte, v int32) []byte { return binary.BigEndian.AppendUint32(dst, uint32(v)) }

// AppendLong appends an 8-byte integer.
func AppendLong(dst []byte, v int64) []byte { return binary.BigEndian.AppendUint64(dst, uint64(v)) }

// AppendZxid appends a zxid as a long.
func AppendZxid(dst []byte, z znode.Zxid) []byte {
	return binary.BigEndian.AppendUint64(dst, uint64(z))
}

// AppendCount appends a list's element count. The caller then appends the elements.
func AppendCount(dst []byte, n int) []byte { return AppendInt(dst, int32(n)) }

// AppendBuffer appends binary data, or null if b is nil.
func AppendBuffer(dst, b []byte) []byte {
	if b == nil {
		return AppendInt(dst, -1)
	}
	return append(AppendCount(dst, len(b)), b...)
}

// AppendString appends a string. It never writes null.
func AppendString(dst []byte, s string) []byte { return append(AppendCount(dst, len(s)), s...) }

// AppendStrings appends a list of strings. It never writes null.
func AppendStrings(dst []byte, list []string) []byte {
	dst = AppendCount(dst, len(list))
	for _, s := range list {
		dst = AppendString(dst, s)
	}
	return dst
}

// AppendACLs appends an access control list. It never writes null.
func AppendACLs(dst []byte, list []ACL) []byte {
	dst = AppendCount(dst, len(list))
	for i := range list {
		dst = AppendInt(dst, list[i].Perms)
		dst = AppendString(dst, list[i].Scheme)
		dst = AppendString(dst, list[i].ID)
	}
	return dst
}

// AppendStat appends the stat of a node.
func AppendStat(dst []byte, s *Stat) []byte {
	dst = AppendZxid(dst, s.Czxid)
	dst = AppendZxid(dst, s.Mzxid)
	dst = AppendLong(dst, s.CtimeMS)
	dst = AppendLong(dst, s.MtimeMS)
	dst = AppendInt(dst, s.Version)
	dst = AppendInt(dst, s.Cversion)
	dst = AppendInt(dst, s.Aversion)
	dst = AppendLong(dst, int64(s.Owner))
	dst = AppendInt(dst, s.DataLength)
	dst = AppendInt(dst, s.NumChildren)
	return AppendZxid(dst, s.Pzxid)
}
