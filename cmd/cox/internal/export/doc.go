// Package export reads and writes subtrees as text. It handles the files of cox export, and reads
// the output of etcdctl and consul.
//
// # Format
//
// A file has one JSON object per line. The first line holds the format version and the exported
// path. Every other line is a node. Parents precede their children and siblings are in byte order,
// so that two files can be compared line by line.
//
//	{"coxswain_export":1,"root":"/app"}
//	{"path":"."}
//	{"path":"box","kind":"container"}
//	{"path":"db/url","data":"postgres://db"}
//	{"path":"key","kind":"ttl","ttl_ms":60000,"base64":"/wA="}
//
//	path     relative to root; "." is the root itself
//	kind     container or ttl; absent for a persistent node
//	ttl_ms   only with kind ttl
//	data     the node's data if it is valid UTF-8; absent if empty
//	base64   the node's data if it is not valid UTF-8
//	null     true if a ZooKeeper client wrote null instead of empty data
//	acl      the access control list, such as user:alice:rw,world:anyone:r; absent if the node has none
//	mzxid    only with export --zxids, which also adds "zxid" to the first line: see [Header]
//
// A line {"path": PATH, "unreadable": true} stands for a node that the exporting user could not
// read. Any of its descendants that are not in the file are unknown too.
//
// A final line {"incomplete": REASON} means that the export failed at that point. Readers reject
// such a file. They also reject unknown fields, whose meaning would be lost.
//
// # Reading
//
//	file ─────────────────┐               ┌──▶ index: path, offset in the file
//	standard input ──▶ temporary file ──▶ [Read]: checks all
//	                                      └──▶ mistakes, with their lines
//	index ──▶ [File.Nodes], [File.Node]: read each node when it is needed
//
// Only the paths are in memory, so the data may have any size. The order of the lines does not matter. Parents that are missing in the
// file are added as nodes without data; see [Node].Implied.
//
// # What it does not do
//
// It does not contact servers; package main does. Values are not safe for concurrent use.
package export
