package recipes

import (
	"cmp"
	"maps"
	"slices"

	"github.com/cespare/xxhash/v2"
	"github.com/dgryski/go-rendezvous"
)

// agreement says whether another member computes the same balanced assignment as this one.
type agreement uint8

const (
	agrees    agreement = iota
	disagrees           // it lists other partitions, or runs a release that does not balance
	mayAgree            // its node is unreadable
)

// assigned returns the partitions that member should own, or none if it is not in members.
//
// A balanced assignment depends on the whole partition list, so it covers every partition only if
// all members agree. Otherwise all use plain rendezvous hashing. A member that cannot tell contends
// for both shares, so that no partition is left out; the locks still allow only one owner.
func assigned(partitions []string, members map[string]agreement, member string) map[string]bool {
	own := map[string]bool{}
	if _, joined := members[member]; !joined {
		return own
	}
	// Sort the members so that all processes break hash ties identically.
	names, agreements := slices.Sorted(maps.Keys(members)), slices.Collect(maps.Values(members))
	differ := slices.Contains(agreements, disagrees)
	if differ || slices.Contains(agreements, mayAgree) {
		table := rendezvous.New(names, xxhash.Sum64String)
		for _, partition := range partitions {
			if table.Lookup(partitionKey(partition)) == member {
				own[partition] = true
			}
		}
	}
	if !differ {
		for i, owner := range balance(partitions, names) {
			if names[owner] == member {
				own[partitions[i]] = true
			}
		}
	}
	return own
}

// partitionKey keeps a partition's name from equaling a member's. Equal names would yield the
// lowest possible score, so that member would lose that partition to every other member.
func partitionKey(partition string) string { return "/" + partition }

// A bid is a member's rendezvous score for a partition. Both are indexes.
type bid struct {
	score             uint64
	partition, member int
}

func compareBids(a, b bid) int {
	return cmp.Or(cmp.Compare(a.score, b.score), cmp.Compare(a.partition, b.partition))
}

// balance returns the index of each partition's owner. It grants bids from the highest score down,
// skipping members whose share is full. Scores do not depend on the other members, so a membership
// change moves few partitions. A change to the result needs a new [Partitioner] signature.
func balance(partitions, members []string) []int {
	hashes := make([]uint64, len(members))
	for i, member := range members {
		hashes[i] = xxhash.Sum64String(member)
	}
	shares := make([]int, len(members))
	even, spare := len(partitions)/len(members), len(partitions)%len(members)
	full := func(member int) bool { return shares[member] > even || shares[member] == even && spare == 0 }
	bestBid := func(partition int) bid {
		key, best := xxhash.Sum64String(partitionKey(partitions[partition])), bid{}
		for member, hash := range hashes {
			if score := rendezvousScore(key ^ hash); score >= best.score && !full(member) {
				best = bid{score, partition, member}
			}
		}
		return best
	}
	bids := make([]bid, len(partitions))
	for i := range bids {
		bids[i] = bestBid(i)
	}
	slices.SortFunc(bids, compareBids)
	owners := make([]int, len(partitions))
	for len(bids) > 0 {
		top := bids[len(bids)-1]
		bids = bids[:len(bids)-1]
		if full(top.member) {
			next := bestBid(top.partition)
			at, _ := slices.BinarySearchFunc(bids, next, compareBids)
			bids = slices.Insert(bids, at, next)
			continue
		}
		owners[top.partition] = top.member
		shares[top.member]++
		if shares[top.member] > even {
			spare--
		}
	}
	return owners
}

// rendezvousScore is the xorshift64* mix by which package rendezvous ranks members. Using the same
// one keeps most partitions in place when a group switches between the two assignments.
func rendezvousScore(x uint64) uint64 {
	x ^= x >> 12
	x ^= x << 25
	x ^= x >> 27
	return x * 2685821657736338717
}
