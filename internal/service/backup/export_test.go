package backup

import "encoding/binary"

// Reseal gives a block, with its head, the checksum of its content.
func Reseal(block []byte, number uint64) {
	binary.BigEndian.PutUint32(block[4:], blockSum(number, block[blockHeadBytes:]))
}

// ResealAll gives all whole blocks of a file the checksum of their content.
func ResealAll(file []byte) {
	if len(file) < len(magic) {
		return
	}
	rest := file[len(magic):]
	for number := uint64(0); len(rest) >= blockHeadBytes; number++ {
		end := blockHeadBytes + uint64(binary.BigEndian.Uint32(rest))
		if end > uint64(len(rest)) {
			return
		}
		Reseal(rest[:end], number)
		rest = rest[end:]
	}
}
