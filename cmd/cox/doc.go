// Command cox is the coxswain shell. It runs commands from its arguments, a script or a terminal.
//
//	arguments ────────────────────┐
//	script   ──▶ lines ──┐        ▼                             ┌──▶ client, recipes ──▶ servers
//	terminal ──▶ lines ──┴──▶ package parse ──▶ verb: create, get, …
//	    ▲                                                       ├──▶ package run ──▶ the user's program
//	    │                                                       ▼
//	    └────────────── events of watches ────────────▶ package render ──▶ stdout, stderr
//
// Each command, called a verb in the code, has a file that contains its syntax, help,
// implementation and output format. "cox help" lists the verbs and "cox help COMMAND" explains one;
// testdata/help.txt contains all of that text.
//
// # Invariants
//
//   - Single commands, scripts and the interactive shell share one verb table and one parser.
//   - Each cox process uses one session. It is opened on first use and closed when cox exits, which
//     deletes its ephemeral nodes. With --session-file it stays open for the next cox process.
//   - After the session expires, only connect opens another. The exceptions are single commands
//     that hold nothing (watch, observe) or that can register again (group join, service register),
//     which continue in a new session.
//   - Unprintable characters are escaped: \n, \x1b, \u202e. Only get writes data unchanged, and
//     only if stdout is not a terminal.
//   - Node data is stored as raw bytes. Scripts, operations and JSON values are text; see package
//     parse.
//   - A watch event is printed before any result that reflects the change. The exception is a
//     multi-page ls: events that arrive during the listing are printed after it.
//   - Unbounded lists (ls, find, du) are streamed, so memory use does not grow with their length.
//   - --timeout bounds a command, or each request of a command that walks a subtree or waits for
//     its user. --wait bounds the wait for a lock. A single command with -w waits for its watch
//     indefinitely, unless --timeout is set.
//   - On SIGINT, SIGTERM, SIGHUP or SIGQUIT, a command releases what it holds and exits. If it is
//     running a program while holding something, it forwards the signals to the program.
//
// # Exit status
//
//	0          success, including a signal that stops a command meant to run until interrupted
//	1          failure, including a failed command in a script; or a negative result: exists finds
//	           no node, grep finds no match, diff finds a difference, status finds a problem
//	2          usage error; also any error in exists, grep, diff, acl check and lock --try, which
//	           use status 1 for a negative result
//	128 + N    interrupted by signal N
//
// A command that runs a program while holding something exits with the program's status: 128 + N if
// signal N killed it, 126 if it cannot be run, and 127 if it is not found. This applies even if the
// release fails.
//
// An error is one line on stderr, such as "cox: no node: /x", sometimes followed by a line of
// advice. In a script it includes the line number.
//
// # JSON
//
// With --json each command prints one object on one line; find, grep, get -R, sessions and watch
// print one per entry or event. Fields are never renamed or removed, but new ones may be added. If
// a listing fails midway, its line is cut short and is not valid JSON.
//
//	create                {"path", "stat", "existed"}: existed is set only if --if-absent found the node
//	get                   {"path", "data", "encoding", "stat"}: encoding is absent if data is the text itself, "base64" if it
//	                      is not valid UTF-8 or -b was given, "hex" with -x; with -R one for each node
//	set, stat             {"path", "stat"}
//	put, touch            {"path", "created", "stat"}: created is false if the node was overwritten
//	incr                  {"path", "value"}
//	delete                {"path"}
//	deleteall             {"path", "deleted", "atomic"}: how many nodes, and whether in one transaction
//	exists                {"path", "exists", "stat"}: stat is absent if the node does not exist
//	ls                    {"path", "children", "stat"}, with --page also "more"; with -l "entries", each {"name", "stat"}, in
//	                      place of children; with -R {"path", "paths", "zxid"}
//	tree                  {"path", "tree"}: a tree is {"name", "kind", "children"}, children absent if there are none
//	find                  {"path", "stat"} for each node, with --values as get
//	grep                  {"path", "name", "lines": [{"number", "text"}, …], "binary"} for each node that matches in its
//	                      name, in lines of its data, or in binary data
//	du                    {"path", "children": [{"path", "nodes", "bytes"}, …], "nodes", "bytes", "zxid"}
//	cp, mv                {"from", "to", "nodes", "stat"}
//	export                the lines of package cmd/cox/internal/export, with and without --json
//	import                {"path", "created", "set", "deleted", "unchanged", "atomic", "dry_run"}: how many nodes, and whether in one
//	                      transaction; with --dry-run, dry_run is true and the object follows diff lines
//	diff                  {"from", "to"} for each node that differs, as export prints it; absent where there is no such node
//	getAllChildrenNumber  {"path", "descendants"}
//	getEphemerals         {"prefix", "ephemerals"}
//	watch                 events, see below
//	addWatch              {"path", "mode"}
//	removewatches         {"path", "removed"}: the number of watches removed
//	lock, semaphore       {"path", "node", "fence"}: printed once granted, unless there is a program
//	                      to run; semaphore --set prints {"path", "permits"}
//	unlock                {"path", "released"}: the number of grants released
//	elect                 {"path", "node", "fence", "value"}, likewise
//	observe               {"term", "session", "node", "at", "missed", "data", "encoding"} for each change;
//	                      term is absent if there is no leader
//	barrier               {"path", "raised"}
//	queue                 put {"path"}; length {"path", "length"}; take {"id", "path", "attempt", "data", "encoding"};
//	                      list {"queues": [{"name", "path", "length", "waiting"}, …]}; items {"id", "path", "state",
//	                      "priority", "attempts", "added_ms", "due_ms", "data", "encoding"} for each; move {"id", "new_id"} for each
//	group                 join {"path", "member", "session"}; list {"path", "members": [MEMBER, …]}; watch {"event", "member":
//	                      MEMBER}, event being Joined, Changed or Left, a MEMBER {"name", "session", "joined", "data",
//	                      "encoding"}
//	service               register {"service", "id", "address"}; list {"services"}, of one {"service", "instances": [INSTANCE, …]};
//	                      watch {"event", "instance": INSTANCE}, event being passing, critical or gone, an INSTANCE {"id",
//	                      "address", "health", "note", "tags", "metadata", "session"}; deregister {"service", "id", "deleted"}
//	config                {"path", "version", "value", "zxid", "time_ms", "by", "user", "comment", "error"}, the last four in a history,
//	                      which is {"path", "versions"}; value is the JSON itself, and absent if it is invalid;
//	                      list {"configs": [{"name", "path", "time_ms"}, …]}; delete {"path"}
//	why                   {"path", "purpose", "zxid", "stat", "claims", "permits", "left_ms"} for each path, a claim being {"path",
//	                      "holds", "shared", "permits", "waits_for", "fence", "since_ms", "session", "ended", "lease", "data",
//	                      "encoding"}, its session as sessions prints it; and {"circle": claims} for each deadlock
//	multi                 {"results": [{"op", "path", "stat", "existed", "from", "nodes", "value", "data", "encoding"}, …]}: each has the
//	                      fields that apply to its operation
//	txn                   {"held", "failed", "results", "zxid"}: failed is the first condition that failed, counting from 1
//	getAcl                {"path", "acl", "stat"}: acl is a list of entries such as "user:alice:rw", empty if the node has none
//	setAcl                the same, with -R also "nodes": the number changed; stat describes PATH
//	acl                   {"user", "path", "verb", "allowed", "why"} for each verb
//	whoami                {"user", "administrator", "others", "login_required", "roles", "namespaces"}: user is absent
//	                      if not logged in; the last two are absent if empty
//	login                 as session
//	user                  add, role, password {"user", "roles", "password", "tokens": [{"name", "end_ms"}, …]}; list {"users"};
//	                      token {"user", "name", "token"}; rotate {"token", "end_ms"}; delete {"user", "deleted"}
//	role                  set {"role", "grants"}; list {"roles"}; delete {"role", "deleted"}
//	mirror                status, reset, promote {"mirrors": [{"path", "state", "source_cluster", "source_path",
//	                      "source_zxid", "lag_ms", "resynchronizations", "problem", "fence", "direct_writes",
//	                      "last_direct_write": {"path", "user", "time_ms"}, "current_as_of_ms", "promotion_lag_ms",
//	                      "lossless", "copies_access", "moved_to"}]}; run, switch {"event", "message"} for each
//	namespace             create, set, delete {"namespace", "path", "deleted"}; list {"namespaces": [{"name", "path",
//	                      "write_rate", "dns", "nodes", "bytes", "sessions", "watches"}, …]}, the last four {"used", "limit"}
//	access                {"login_required"}
//	access copy           {"created","set","deleted","unchanged","kept":[PATH]}
//	sync                  {"synced": true}
//	session, also create, and connect
//	                      {"id", "timeout_ms", "server", "server_id", "state", "valid_for_ms", "name", "zxid"}
//	sessions              {"id", "name", "server", "attached", "timeout_ms", "left_ms", "ephemerals", "writes", "user",
//	                      "namespace"} for each
//	kill-session          {"id", "killed": true}
//	close                 {"closed": true}
//	printwatches          {"printwatches"}: "on" or "off"
//	history               {"commands": [{"number", "command"}, …]}
//	version               {"version", "go"}
//	completion            {"completion"}
//	help                  {"help"}
//
// Fences and election terms are JSON numbers, with the same value as COXSWAIN_FENCE.
//
// A stat is {"czxid", "mzxid", "pzxid", "ctime_ms", "mtime_ms", "version", "cversion", "aversion",
// "owner", "data_length", "num_children", "kind", "ttl_ms", "ttl_left_ms"}. Zxids and session IDs
// are hexadecimal strings such as "0x1f", and times are Unix milliseconds. kind is persistent,
// ephemeral, container or ttl. Only ephemeral nodes have owner, only TTL nodes have ttl_ms, and
// only childless TTL nodes have ttl_left_ms.
//
// A watch event is a separate object, {"event": {"type", "path", "zxid"}}, whose type is Created,
// Deleted, DataChanged, ChildrenChanged or Gap. A Gap also has "from": the events in (from, zxid]
// were lost. With --values, an event that creates or sets a node has "data", "encoding" and "stat".
// With --before, it also has "before": {"data", "encoding"} if the node existed. A watch that ends
// without an event prints {"event": {"type": "Ended"}, "reason"}, which includes the path if
// addWatch set the watch.
//
// With --json, stderr also carries only objects: {"note"}, and for an error {"error": {"code",
// "name", "path", "message"}, "line"}. code and name identify a server error. Other errors have no
// code, and their name is Usage, Unreachable, NoQuorum, Timeout, Interrupted, Held, Lost, Closed or
// Failed. line is the line number in a script.
//
// # Concurrency
//
// One goroutine executes commands and owns the shell. While it waits for input, a second goroutine
// prints events as they arrive. That goroutine exits before the next command begins, so the output
// needs no lock. Likewise, while a command waits for a lock, a goroutine reports the holder and
// exits before the command continues.
//
// # What it does not do
//
// Watches end when cox exits, but watch --since resumes an earlier one. cox stores only the
// interactive history (mode 0600, under XDG_STATE_HOME or ~/.local/state), the session token in
// --session-file, and a temporary copy of standard input during an import. help and version open no
// connection.
package main
