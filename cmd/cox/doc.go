// Command cox is the shell of coxswain: it carries out commands from its arguments, from a script, or from a user at a terminal.
//
//	arguments ────────────────────┐
//	script   ──▶ lines ──┐        ▼                             ┌──▶ client, recipes ──▶ servers
//	terminal ──▶ lines ──┴──▶ package parse ──▶ verb: create, get, …
//	    ▲                                                       ├──▶ package run ──▶ the user's program
//	    │                                                       ▼
//	    └────────────── events of watches ────────────▶ package render ──▶ stdout, stderr
//
// A verb is a file: its syntax, its help, what it does, and how its answer looks. cox help lists the verbs and cox help COMMAND explains
// one; testdata/help.txt has all of it.
//
// # Invariants
//
//   - Single commands, scripts and the interactive shell use the same table of verbs and the same parser.
//   - One run has one session. It is opened when the first command needs it and closed at the end of the run, so that its ephemeral nodes
//     are gone by then; with --session-file it goes on for the next run. When it has expired, only connect opens another. The exceptions are single commands that hold nothing (watch,
//     observe), or only what is registered again (group join, service register): they continue in a new session.
//   - Characters that are not printable are escaped: \n, \x1b, \u202e. Only get writes data unchanged, if stdout is no terminal.
//   - The data of a node are bytes, and are stored as they are. Scripts, operations and JSON values are text; see package parse.
//   - The event of a watch is printed before any answer that shows the change. Only events that come while ls prints a list of several
//     pages are printed after the list.
//   - Lists of any length (ls, find, du) are printed while they are read, so that memory does not grow with them.
//   - --timeout bounds a command, or each request of a command that walks a subtree or waits for its user. --wait bounds the wait for a
//     lock. A single command with -w waits for its watch without a limit, unless the user has set --timeout.
//   - SIGINT, SIGTERM, SIGHUP and SIGQUIT end a command after it has released what it holds. If it runs a program while it holds something,
//     the program gets the signals.
//
// # Exit status
//
//	0          done; also the usual end, by a signal, of a command that continues until then
//	1          failed; also exists of an absent node, grep without a match, diff of subtrees that differ, status of a cluster with a problem, and a script with a command that failed
//	2          the command line cannot be understood; also any error of exists, grep, diff, acl check and lock --try, whose status 1 is an answer
//	128 + N    interrupted by signal N
//
// A command that runs a program while it holds something has the exit status of the program, or 128 + N if signal N ended it, 126 if it
// cannot be run, 127 if it is not found. That is so even if what it held could not be released at once.
//
// An error is one line on stderr, "cox: no node: /x", sometimes with a second one that says what to do. In a script it has the number of
// the line.
//
// # JSON
//
// With --json each command prints one object on one line; find, grep, get -R, sessions and watch print one for each entry or event. Fields
// are never renamed or removed, but new ones may be added. If a list fails while it is printed, its line ends early and is no object.
//
//	create                {"path", "stat", "existed"}: existed, true, only if --if-absent has found the node there
//	get                   {"path", "data", "encoding", "stat"}: encoding is absent if data is the text itself, "base64" if it
//	                      is not valid UTF-8 or -b was given, "hex" with -x; with -R one for each node
//	set, stat             {"path", "stat"}
//	put, touch            {"path", "created", "stat"}: created, or set
//	incr                  {"path", "value"}
//	delete                {"path"}
//	deleteall             {"path", "deleted", "atomic"}: how many nodes, and whether in one transaction
//	exists                {"path", "exists", "stat"}: stat is absent if the node is
//	ls                    {"path", "children", "stat"}, with --page also "more"; with -l "entries", each {"name", "stat"}, in
//	                      place of children; with -R {"path", "paths", "zxid"}
//	tree                  {"path", "tree"}: a tree is {"name", "kind", "children"}, children absent if there are none
//	find                  {"path", "stat"} for each node, with --values as get
//	grep                  {"path", "name", "lines": [{"number", "text"}, …], "binary"} for each node that matches: its name, lines
//	                      of its data, or data that are no text
//	du                    {"path", "children": [{"path", "nodes", "bytes"}, …], "nodes", "bytes", "zxid"}
//	cp, mv                {"from", "to", "nodes", "stat"}
//	export                the lines of package cmd/cox/internal/export, with and without --json
//	import                {"path", "created", "set", "deleted", "unchanged", "atomic", "dry_run"}: how many nodes, and whether in one
//	                      transaction; dry_run, true, only with --dry-run, after the lines of diff
//	diff                  {"from", "to"} for each node that differs, as export prints it; absent where there is no such node
//	getAllChildrenNumber  {"path", "descendants"}
//	getEphemerals         {"prefix", "ephemerals"}
//	watch                 events, see below
//	addWatch              {"path", "mode"}
//	removewatches         {"path", "removed"}: how many
//	lock, semaphore       {"path", "node", "fence"}: without a program, when it is held, also with --lease; with one nothing is printed; semaphore
//	                      --set {"path", "permits"}
//	unlock                {"path", "released"}: how many grants the session had of it
//	elect                 {"path", "node", "fence", "value"}, likewise
//	observe               {"term", "session", "node", "at", "missed", "data", "encoding"} for each; without a term nobody leads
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
//	                      which is {"path", "versions"}; value is the JSON itself, and absent if it is none;
//	                      list {"configs": [{"name", "path", "time_ms"}, …]}; delete {"path"}
//	why                   {"path", "purpose", "zxid", "stat", "claims", "permits", "left_ms"} for each path, a claim being {"path",
//	                      "holds", "shared", "permits", "waits_for", "fence", "since_ms", "session", "ended", "lease", "data",
//	                      "encoding"}, its session as sessions prints it; and {"circle": claims} for each deadlock
//	multi                 {"results": [{"op", "path", "stat", "existed", "from", "nodes", "value", "data", "encoding"}, …]}: each has what
//	                      its operation gives
//	txn                   {"held", "failed", "results", "zxid"}: failed is the first condition that does not hold, from 1
//	getAcl                {"path", "acl", "stat"}: acl is a list of entries such as "user:alice:rw", empty if the node has none
//	setAcl                the same, with -R also "nodes": how many, the stat being that of PATH
//	acl                   {"user", "path", "verb", "allowed", "why"} for each verb
//	whoami                {"user", "administrator", "others", "login_required", "roles", "namespaces"}: without user
//	                      no user is logged in; the last two are absent if empty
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
// The fence of a grant, and the term of a leader, are numbers, as in COXSWAIN_FENCE.
//
// A stat is {"czxid", "mzxid", "pzxid", "ctime_ms", "mtime_ms", "version", "cversion", "aversion", "owner", "data_length",
// "num_children", "kind", "ttl_ms", "ttl_left_ms"}: transactions and sessions as hexadecimal strings "0x1f", times in milliseconds since
// 1970, kind one of persistent, ephemeral, container and ttl; owner only of an ephemeral node, ttl_ms only of a TTL node, ttl_left_ms
// only while it has no children.
//
// The event of a watch is an object of its own: {"event": {"type", "path", "zxid"}} with type Created, Deleted, DataChanged,
// ChildrenChanged or Gap. A Gap also has "from": the events after from and up to zxid are lost. With --values it has
// "data", "encoding" and "stat" if the node was created or set, with --before also "before": {"data", "encoding"} if it was there. A watch that ends without an event gives {"event": {"type":
// "Ended"}, "reason"}, with the path if addWatch has set it.
//
// With --json stderr has only objects, too: {"note"}, and for an error {"error": {"code", "name", "path", "message"}, "line"}. code and
// name are those of the server's error; for other errors there is no code, and name is Usage, Unreachable, NoQuorum, Timeout,
// Interrupted, Held, Lost, Closed or Failed. line is that of a script.
//
// # Concurrency
//
// One goroutine carries out commands and uses the shell. While it waits for a line of input, another one prints events as they come; it
// has ended before the next command begins. So the output needs no lock. While a command at a terminal waits for a lock, a goroutine
// reports who holds it, and has ended before the command continues.
//
// # What it does not do
//
// It keeps no watch after a run: watch --since continues an earlier one. It stores nothing but the history of the interactive shell, with
// mode 0600, in XDG_STATE_HOME or ~/.local/state, the token of a session in --session-file, and while import runs a temporary copy of its
// standard input. It opens no connection for help and version.
package main
