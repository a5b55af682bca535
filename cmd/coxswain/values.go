package main

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/network/addr"
	"github.com/coxswain-io/coxswain/internal/ports/nameserver"
)

func verbatim(text string) (string, error) { return text, nil }

func integer(text string) (int, error) {
	n, err := usertext.Int(text)
	return int(n), err
}

func signedSize(text string) (int64, error) {
	size, err := usertext.Size(text)
	return int64(min(size, math.MaxInt64)), err
}

// addrOrOff maps "off" to the empty address. The listener validates any other value.
func addrOrOff(text string) (string, error) {
	text = strings.TrimSpace(text)
	if strings.EqualFold(text, "off") {
		return "", nil
	}
	return text, nil
}

func dnsUDPSize(text string) (int, error) {
	size, err := usertext.Size(text)
	if err == nil && (size < nameserver.UDPSizeMin || size > nameserver.UDPSizeMax) {
		err = fmt.Errorf("want %d to %d bytes, not %q", nameserver.UDPSizeMin, nameserver.UDPSizeMax, text)
	}
	return int(size), err
}

// serverID parses a server ID, which must be positive.
func serverID(text string) (uint64, error) {
	id, err := usertext.Uint(text)
	if err == nil && id == 0 {
		err = fmt.Errorf("want a positive integer, not %q", text)
	}
	return id, err
}

// serverIDs parses a list of distinct server IDs.
func serverIDs(text string) (ids []uint64, err error) {
	for word := range strings.FieldsSeq(strings.ReplaceAll(text, ",", " ")) {
		id, err := serverID(word)
		if err != nil {
			return nil, fmt.Errorf("want server IDs such as 1,2: %w", err)
		}
		if slices.Contains(ids, id) {
			return nil, fmt.Errorf("server %d is named twice", id)
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// words splits a list of four-letter words. The server validates them.
func words(text string) ([]string, error) {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ' ' }), nil
}

// parseMembers parses 1=host:port,2=host:port.
func parseMembers(text string) (map[uint64]string, error) {
	members := map[uint64]string{}
	for part := range strings.SplitSeq(text, ",") {
		part = strings.TrimSpace(part)
		if part == "" {
			continue
		}
		before, after, ok := strings.Cut(part, "=")
		id, err := serverID(before)
		if !ok || err != nil {
			return nil, fmt.Errorf("%q: want NUMBER=HOST:PORT, with positive numbers", part)
		}
		address, err := addr.ParseMember(after)
		if err != nil {
			return nil, fmt.Errorf("server %d: %w", id, err)
		}
		if other, twice := members[id]; twice {
			return nil, fmt.Errorf("server %d is named twice: %s and %s", id, other, address)
		}
		members[id] = address
	}
	return members, nil
}

// advertised parses the advertised Raft address. Empty means the listen address.
func advertised(text string) (string, error) {
	if strings.TrimSpace(text) == "" {
		return "", nil
	}
	return addr.ParseMember(text)
}

func advertisedToClients(text string) (string, error) {
	address, err := advertised(text)
	if host, _, _ := net.SplitHostPort(address); net.ParseIP(host).IsUnspecified() {
		return "", fmt.Errorf("clients cannot dial %s; name this server's host", address)
	}
	return address, err
}

// backupIntervalMin bounds the disk and memory cost of periodic backups.
const backupIntervalMin = 10 * time.Second

func backupInterval(text string) (time.Duration, error) {
	every, err := usertext.Duration(text)
	if err == nil && every < backupIntervalMin {
		err = fmt.Errorf("want at least %v, not %q", backupIntervalMin, text)
	}
	return every, err
}

// electionTimeout parses the minimum election timeout.
func electionTimeout(text string) (time.Duration, error) {
	d, err := time.ParseDuration(strings.TrimSpace(text))
	if err != nil || d < 200*time.Millisecond || d > time.Minute {
		return 0, errors.New("want a duration from 200ms to 1m, such as 1s")
	}
	return d, nil
}

// offersMinRTT parses --offers-min-rtt. It rejects zero, which the server would replace with the
// default.
func offersMinRTT(text string) (time.Duration, error) {
	d, err := usertext.Duration(text)
	if err == nil && d == 0 {
		err = errors.New("want a positive duration, such as 1ms")
	}
	return d, err
}

// slowLog parses the slow request threshold. It maps "0" to a negative value, which is how the
// server's configuration disables the log.
func slowLog(text string) (time.Duration, error) {
	if strings.TrimSpace(text) == "0" {
		return -1, nil
	}
	return usertext.Duration(text)
}

func backupNumber(text string) (int, error) {
	n, err := integer(text)
	if err == nil && n < 1 {
		err = fmt.Errorf("want a positive integer, not %q", text)
	}
	return n, err
}

// certificateOptional parses whether clients may connect without a certificate.
func certificateOptional(text string) (bool, error) {
	switch text {
	case "required", "":
		return false, nil
	case "optional":
		return true, nil
	}
	return false, fmt.Errorf("want required or optional, not %q", text)
}

const dataDirDefault = "./coxswain-data"

// dataDir parses a data directory path. Empty means the default, as in [server.Start].
func dataDir(text string) (string, error) { return path(cmp.Or(text, dataDirDefault)) }

// path parses a file path. It rejects one that does not exist and starts with ~, $ or a quote,
// because the user probably expected a shell to expand it. Otherwise the server could create a
// directory named ~.
func path(text string) (string, error) {
	if !strings.HasPrefix(text, "~") && !strings.HasPrefix(text, `"`) && !strings.HasPrefix(text, "'") && !strings.HasPrefix(text, "$") {
		return text, nil
	}
	if _, err := os.Stat(text); err == nil {
		return text, nil
	}
	return "", fmt.Errorf("%s is not expanded here: write the path in full, without quotes (or as .%c%s)", text, filepath.Separator, text)
}
