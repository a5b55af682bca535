package main

import (
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/frontend/exportline"
	"github.com/coxswain-io/coxswain/internal/frontend/nodejson"
	"github.com/coxswain-io/coxswain/internal/standby/mirror"
)

// A jsonTable is a table of docs/shell-json.md.
type jsonTable struct {
	// title lists the commands that print the object, separated by commas. A capitalized title
	// instead names an object, for the fields that hold it.
	title string
	value any    // has the object's type; nil if the commands print none
	note  string // in Markdown, with ´ for backquotes
}

const (
	perNode       = "One line per node."
	perJob        = "One line per job."
	perChange     = "One line per change."
	unlessProgram = "No object if the command runs a program."
	noObject      = "No object."
)

// jsonTables holds the tables of each region of the page.
var jsonTables = map[string][]jsonTable{
	"nodes": {
		{"create", createdRecord{}, ""},
		{"get", gotRecord{}, "´encoding´ is always ´base64´ with ´-b´, and ´hex´ with ´-x´."},
		{"get -R, find --values", valueRecord{}, perNode},
		{"set", setRecord{}, ""},
		{"put, touch", writtenRecord{}, ""},
		{"incr", sumRecord{}, ""},
		{"delete, config delete", deletedRecord{}, ""},
		{"deleteall", deletedAllRecord{}, ""},
		{"exists", existsRecord{}, ""},
		{"stat", foundRecord{}, ""},
	},
	"trees": {
		{"ls", streamedNames{}, ""},
		{"ls -l", streamedEntries{}, ""},
		{"Child", entryRecord{}, ""},
		{"ls -R", streamedPaths{}, ""},
		{"tree", treeRecord{}, ""},
		{"Tree node", treeNode{}, ""},
		{"find", foundNodeRecord{}, perNode},
		{"grep", matchRecord{}, "One line per matching node."},
		{"Matching line", lineMatch{}, ""},
		{"du", streamedUsage{}, ""},
		{"Subtree size", usage{}, ""},
		{"cp, mv", transferRecord{}, ""},
		{"getAllChildrenNumber", descendantsRecord{}, ""},
		{"getEphemerals", ephemeralsRecord{}, ""},
	},
	"export": {
		{"export", exportline.Header{}, "The output is the same with and without ´--json´. Its first line has these fields, and ´zxid´ only with ´--zxids´. " +
			"Each later line is a [node](#exported-node) or a [record](#export-record), unless the [export fails](#failed-export)."},
		{"Exported node", exportline.Line{}, ""},
		{"Export record", exportline.Record{}, "A record has exactly one of these fields."},
		{"Exported namespace", exportline.Namespace{}, ""},
		{"Exported quota", exportline.Quota{}, ""},
		{"End marker", exportline.End{}, ""},
		{"Failed export", exportline.Incomplete{}, "An export that fails midway ends with this line."},
		{"import", importRecord{}, "With ´--dry-run´, the lines of ´diff´ come first."},
		{"diff", exportline.Difference{}, "One line per node that differs."},
	},
	"transactions": {
		{"multi", multiRecord{}, ""},
		{"txn", txnRecord{}, ""},
		{"Operation result", opRecord{}, ""},
		{"sync", syncRecord{}, ""},
	},
	"watches": {
		{"watch", eventRecord{}, "One line per event."},
		{"addWatch", addedWatchRecord{}, "Events follow, as for ´watch´."},
		{"removewatches", removedWatchesRecord{}, ""},
		{"printwatches", printwatchesRecord{}, ""},
	},
	"locks": {
		{"lock, semaphore, elect", heldRecord{}, "Printed once the lock, permit or leadership is granted. " + unlessProgram},
		{"unlock", unlockedRecord{}, ""},
		{"semaphore --set", permitsRecord{}, ""},
		{"observe", termRecord{}, perChange + " The data is the leader's value."},
		{"barrier", barrierRecord{}, ""},
		{"once, limiter", nil, "No object; only the program prints."},
	},
	"holders": {
		{"why", nodejson.Explanation{}, "One line per path, and then one line per [deadlock](#deadlock)."},
		{"Claim", nodejson.Claim{}, ""},
		{"Deadlock", render.NewDeadlock(nil, 0), ""},
	},
	"queues": {
		{"queue put", queuedRecord{}, ""},
		{"queue take", itemRecord{}, unlessProgram},
		{"queue requeue", requeuedRecord{}, perJob},
		{"queue move", movedRecord{}, perJob},
		{"queue items, queue failed", listedItemRecord{}, perJob},
		{"Failed attempt", failureRecord{}, ""},
		{"queue schedule, queue schedules", schedulesRecord{}, ""},
		{"Schedule", scheduleRecord{}, ""},
		{"queue length", queueLengthRecord{}, ""},
		{"queue list", queueListRecord{}, ""},
		{"Queue summary", queueSummary{}, ""},
		{"queue work, queue cancel, queue pause, queue resume, queue unschedule", nil, noObject},
	},
	"groups": {
		{"group join", joinedRecord{}, unlessProgram},
		{"group list", membersRecord{}, ""},
		{"group watch", memberChangeRecord{}, perChange},
		{"Group member", memberRecord{}, ""},
		{"service register", registeredRecord{}, unlessProgram},
		{"service deregister", deregisteredRecord{}, ""},
		{"service list", servicesRecord{}, ""},
		{"service list NAME", instancesRecord{}, ""},
		{"service watch", instanceChangeRecord{}, perChange},
		{"Instance", instanceRecord{}, ""},
	},
	"configuration": {
		{"config get, config set, config rollback, config watch", configRecord{}, "´set´ and ´rollback´ print the new version, and ´watch´ prints one line per version."},
		{"config history", configHistoryRecord{}, ""},
		{"config list", configListRecord{}, ""},
		{"Configuration summary", configSummary{}, ""},
	},
	"access": {
		{"getAcl", aclRecord{}, ""},
		{"setAcl", setACLRecord{}, "With ´-R´, the other fields describe the node at ´path´."},
		{"acl check", permissionRecord{}, "One line per verb."},
		{"whoami", identityRecord{}, "[Standby clusters](standby.md#the-source-is-secured-later) explains ´closed´."},
		{"user add, user role, user password, user token --revoke", userRecord{}, ""},
		{"Token", tokenRecord{}, ""},
		{"user list", usersRecord{}, ""},
		{"user token", newTokenRecord{}, ""},
		{"user rotate", rotatedRecord{}, ""},
		{"user delete, role delete", deletedAccountRecord{}, ""},
		{"role set", roleRecord{}, ""},
		{"role list", rolesRecord{}, ""},
		{"access required, access open", accessRecord{}, ""},
		{"access dns", publishedRecord{}, ""},
		{"access copy", accessCopy{}, ""},
	},
	"namespaces": {
		{"namespace create, namespace set, namespace delete", namespaceChangeRecord{}, ""},
		{"namespace list", namespacesRecord{}, ""},
		{"Namespace", nodejson.Namespace{}, ""},
		{"Namespace usage", nodejson.Resource{}, ""},
		{"listquota, setquota, delquota", quotasRecord{}, ""},
		{"Quota", quotaRecord{}, "[Limits](limits.md#quotas) explains quotas and their allowances."},
		{"Quota usage", limitRecord{}, ""},
	},
	"mirrors": {
		{"mirror run, mirror switch", mirror.Event{}, "One line per event."},
		{"mirror status, mirror promote, mirror reset", mirrorsRecord{}, ""},
		{"Mirror", mirrorRecord{}, "[Standby clusters](standby.md#monitoring) lists the states."},
		{"Rejected write", directWriteRecord{}, ""},
		{"mirror forget", nil, noObject},
	},
	"sessions": {
		{"session, session create, connect, login", SessionRecord{}, ""},
		{"sessions", nodejson.Session{}, "One line per session."},
		{"sessions --watches", watchingSessionRecord{}, "One line per client. ´id´ is empty for an etcd client."},
		{"close", ClosedRecord{}, ""},
		{"kill-session", killedRecord{}, ""},
		{"session keep, session end", nil, noObject},
	},
	"status": {
		{"status", health.Cluster{}, ""},
		{"Problem or notice", health.Problem{}, "[Monitoring](monitoring.md#problems) lists the codes."},
		{"Server", health.Server{}, ""},
		{"Server report", health.Report{}, ""},
		{"Timing", health.Timing{}, ""},
		{"Broken link", health.BrokenLink{}, ""},
		{"Raise", health.Raise{}, "The [automatic raise](upgrade.md#feature-levels) of the feature level."},
		{"Migration", health.Migration{}, "The progress of a [migration from ZooKeeper](migration.md)."},
	},
	"other": {
		{"history", HistoryRecord{}, ""},
		{"History entry", HistoryEntry{}, ""},
		{"redo", nil, "The repeated command as plain text, and then that command's output."},
		{"quit", nil, noObject},
		{"version", versionRecord{}, ""},
		{"completion", CompletionRecord{}, ""},
		{"help", HelpRecord{}, ""},
	},
	"shared": {
		{"Stat", nodejson.Stat{}, ""},
		{"Event", eventFields{}, `Each watch event is a line of its own, such as ´{"event":{"type":"Created","path":"/app","zxid":"0x4"}}´. ` +
			"A watch that ends without an event prints the type ´Ended´. The object under ´event´ has these fields:"},
		{"Earlier data", nodejson.Data{}, ""},
		{"Error", render.Failure{}, "With ´--json´, ´cox´ writes only objects to stderr. A warning or other remark has one field, ´note´. " +
			"A failure has the field ´error´, and in a script also ´line´, the number of the line that failed. The object under ´error´ has these fields:"},
	},
}

// ls and du stream their objects field by field, so only these types describe them.
// TestStreamedJSONMatchesReference compares the output with their tables.
type (
	streamedNames struct {
		Path     string         `json:"path"`           // the parent's path
		Children []string       `json:"children"`       // the children's names
		Stat     *nodejson.Stat `json:"stat"`           // the parent's metadata
		More     *bool          `json:"more,omitempty"` // with `--page`, whether another page follows
	}
	streamedEntries struct {
		Path    string         `json:"path"`           // the parent's path
		Entries []entryRecord  `json:"entries"`        // the children
		Stat    *nodejson.Stat `json:"stat"`           // the parent's metadata
		More    *bool          `json:"more,omitempty"` // with `--page`, whether another page follows
	}
	streamedPaths struct {
		Path  string   `json:"path"`  // the root of the subtree
		Paths []string `json:"paths"` // the paths of its nodes
		Zxid  string   `json:"zxid"`  // the transaction as of which they were read
	}
	streamedUsage struct {
		usage
		Children []usage `json:"children"` // the size of each child's subtree
		Zxid     string  `json:"zxid"`     // the transaction as of which the nodes were read
	}
)
