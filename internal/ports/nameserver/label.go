package nameserver

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

// labelBytesMax is the maximum length of a DNS label.
const labelBytesMax = 63

// Label returns the DNS label for a service name, instance ID or tag. A name is its own label if it
// consists of at most 63 lowercase letters, digits, "-" and "_", and begins and ends with a letter
// or digit. Otherwise Label lowercases it, replaces other characters with "-", and appends the
// first 8 hex digits of the name's SHA-256 to avoid collisions:
//
//	10.0.0.7:80 ──▶ 10-0-0-7-80-55e62f4a
func Label(name string) string {
	if isLabel(name) {
		return name
	}
	sum := sha256.Sum256([]byte(name))
	hash := hex.EncodeToString(sum[:4])
	readable := strings.Map(func(r rune) rune {
		if r < 0x80 && inLabel(byte(r)) {
			return r
		}
		return '-'
	}, strings.ToLower(name))
	readable = strings.Trim(readable[:min(len(readable), labelBytesMax-len(hash)-1)], "-_")
	if readable == "" {
		return hash
	}
	return readable + "-" + hash
}

// labelsOf returns all labels that resolve to name. DNS is case-insensitive, so a name with capital
// letters also resolves under its lowercase form.
func labelsOf(name string) []string {
	labels := []string{Label(name)}
	if lower := strings.ToLower(name); lower != name && isLabel(lower) {
		labels = append(labels, lower)
	}
	return labels
}

// isLabel reports whether text can be used as a label unchanged.
func isLabel(text string) bool {
	if text == "" || len(text) > labelBytesMax || strings.ContainsAny(text[:1]+text[len(text)-1:], "-_") {
		return false
	}
	for i := range len(text) {
		if !inLabel(text[i]) {
			return false
		}
	}
	return true
}

func inLabel(c byte) bool {
	return 'a' <= c && c <= 'z' || '0' <= c && c <= '9' || c == '-' || c == '_'
}

// hostName returns text in lowercase with a trailing dot, and reports whether it is a valid host
// name.
func hostName(text string) (string, bool) {
	text = strings.TrimSuffix(strings.ToLower(text), ".")
	for label := range strings.SplitSeq(text, ".") {
		if !isLabel(label) {
			return "", false
		}
	}
	return text + ".", len(text) < 254
}
