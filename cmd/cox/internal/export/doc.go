// Package export reads and writes subtrees as text. It handles the files of cox export, and reads
// the output of etcdctl and consul.
//
// # Format
//
// A file has one JSON object per line. The first line holds the format version and the exported
// path, and the last is an end marker. Readers reject a file that lacks it. Parents precede their
// children and siblings are in byte order, so that two files can be compared line by line.
//
//	{"coxswain_export":2,"root":"/app"}
//	{"path":".","sequence":3}
//	{"path":"box","kind":"container"}
//	{"path":"db/url","data":"postgres://db"}
//	{"path":"key","kind":"ttl","ttl_ms":60000,"base64":"/wA="}
//	{"quota":{"path":".","nodes_hard":1000}}
//	{"end":{"zxid":"0x1f"}}
//
// docs/shell-json.md lists the fields of nodes, namespaces and quotas. Format 1 has only the first
// line and nodes.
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
