// Package queueitem names the items of a recipes.Queue, counts their deliveries, and builds the
// transactions that add, return, fail and move them. The recipe, the HTTP gateway and cox share it.
//
// A delayed item has a TTL node as its child. Consumers skip an
// item that has a child and wake when the child is deleted. The item is therefore due when the TTL
// node expires, which depends only on the service's clock.
//
// The delivery count is derived from the number of changes to an item's children, since each
// delivery creates a claim child. Adding delay nodes to an existing item would inflate that count,
// and nothing can lower it. An item that is delayed, or whose delivery must not count, is therefore
// a new node. Its first child is a delay node, and its name records the earlier deliveries:
//
//	500-0000000000-delayed-06180339887498948482  added with a delay; the number makes it unique
//	500-0000000007-retry-0000000003              500-0000000007, returned after its third delivery
//
// An item's name also carries its ID through failures and moves:
//
//	~failed.500-0000000007-retry-0000000003.job          failed after three attempts
//	500-0000000007-retry-from=..%2Fa=-0000000000-retry-N  added to the queue ../a, and moved here
package queueitem
