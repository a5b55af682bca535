package command_test

import (
	"github.com/coxswain-io/coxswain/cmd/cox/internal/accesscmd"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/exportcmd"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/holdcmd"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/mirrorcmd"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/nodecmd"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/queuecmd"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/servicecmd"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/statuscmd"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/watchcmd"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/watchset"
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

// jsonTables holds the tables of each section of the page, by heading.
var jsonTables = map[string][]jsonTable{
	"Nodes": {
		{"create", nodecmd.CreatedRecord{}, ""},
		{"get", nodecmd.GotRecord{}, "´encoding´ is always ´base64´ with ´-b´, and ´hex´ with ´-x´."},
		{"get -R, find --values", nodecmd.ValueRecord{}, perNode},
		{"set", nodecmd.SetRecord{}, ""},
		{"put, touch", nodecmd.WrittenRecord{}, ""},
		{"incr", nodecmd.SumRecord{}, ""},
		{"delete, config delete", render.DeletedRecord{}, ""},
		{"deleteall", nodecmd.DeletedAllRecord{}, ""},
		{"exists", nodecmd.ExistsRecord{}, ""},
		{"stat", nodecmd.FoundRecord{}, ""},
	},
	"Trees": {
		{"ls", streamedNames{}, ""},
		{"ls -l", streamedEntries{}, ""},
		{"Child", nodecmd.EntryRecord{}, ""},
		{"ls -R", streamedPaths{}, ""},
		{"tree", nodecmd.TreeRecord{}, ""},
		{"Tree node", nodecmd.TreeNode{}, ""},
		{"find", nodecmd.FoundNodeRecord{}, perNode},
		{"grep", nodecmd.MatchRecord{}, "One line per matching node."},
		{"Matching line", nodecmd.LineMatch{}, ""},
		{"du", streamedUsage{}, ""},
		{"Subtree size", nodecmd.Usage{}, ""},
		{"cp, mv", nodecmd.TransferRecord{}, ""},
		{"getAllChildrenNumber", nodecmd.DescendantsRecord{}, ""},
		{"getEphemerals", nodecmd.EphemeralsRecord{}, ""},
	},
	"Export and import": {
		{"export", exportline.Header{}, "The output is the same with and without ´--json´. Its first line has these fields, and ´zxid´ only with ´--zxids´. " +
			"Each later line is a [node](#exported-node) or a [record](#export-record), unless the [export fails](#failed-export)."},
		{"Exported node", exportline.Line{}, ""},
		{"Export record", exportline.Record{}, "A record has exactly one of these fields."},
		{"Exported namespace", exportline.Namespace{}, ""},
		{"Exported quota", exportline.Quota{}, ""},
		{"End marker", exportline.End{}, ""},
		{"Failed export", exportline.Incomplete{}, "An export that fails midway ends with this line."},
		{"import", exportcmd.ImportRecord{}, "With ´--dry-run´, the lines of ´diff´ come first."},
		{"diff", exportline.Difference{}, "One line per node that differs."},
	},
	"Transactions": {
		{"multi", nodecmd.MultiRecord{}, ""},
		{"txn", nodecmd.TxnRecord{}, ""},
		{"Operation result", nodecmd.OpRecord{}, ""},
		{"sync", nodecmd.SyncRecord{}, ""},
	},
	"Watches": {
		{"watch", watchset.EventRecord{}, "One line per event."},
		{"addWatch", watchcmd.AddedWatchRecord{}, "Events follow, as for ´watch´."},
		{"removewatches", watchcmd.RemovedWatchesRecord{}, ""},
		{"printwatches", watchcmd.PrintwatchesRecord{}, ""},
	},
	"Locks and elections": {
		{"lock, semaphore, elect", holdcmd.HeldRecord{}, "Printed once the lock, permit or leadership is granted. " + unlessProgram},
		{"unlock", holdcmd.UnlockedRecord{}, ""},
		{"semaphore --set", holdcmd.PermitsRecord{}, ""},
		{"observe", holdcmd.TermRecord{}, perChange + " The data is the leader's value."},
		{"barrier", holdcmd.BarrierRecord{}, ""},
		{"once, limiter", nil, "No object; only the program prints."},
	},
	"Holders and waiters": {
		{"why", nodejson.Explanation{}, "One line per path, and then one line per [deadlock](#deadlock)."},
		{"Claim", nodejson.Claim{}, ""},
		{"Deadlock", render.NewDeadlock(nil, 0), ""},
	},
	"Queues": {
		{"queue put", queuecmd.QueuedRecord{}, ""},
		{"queue take", queuecmd.ItemRecord{}, unlessProgram},
		{"queue requeue", queuecmd.RequeuedRecord{}, perJob},
		{"queue move", queuecmd.MovedRecord{}, perJob},
		{"queue items, queue failed", queuecmd.ListedItemRecord{}, perJob},
		{"queue job", queuecmd.JobRecord{}, ""},
		{"Failed attempt", queuecmd.FailureRecord{}, ""},
		{"queue schedule, queue schedules", queuecmd.SchedulesRecord{}, ""},
		{"Schedule", queuecmd.ScheduleRecord{}, ""},
		{"queue length", queuecmd.QueueLengthRecord{}, ""},
		{"queue list", queuecmd.QueueListRecord{}, ""},
		{"Queue summary", queuecmd.QueueSummary{}, ""},
		{"queue work, queue progress, queue cancel, queue abort, queue pause, queue resume, queue unschedule", nil, noObject},
	},
	"Groups and services": {
		{"group join", servicecmd.JoinedRecord{}, unlessProgram},
		{"group list", servicecmd.MembersRecord{}, ""},
		{"group watch", servicecmd.MemberChangeRecord{}, perChange},
		{"Group member", servicecmd.MemberRecord{}, ""},
		{"service register", servicecmd.RegisteredRecord{}, unlessProgram},
		{"service deregister", servicecmd.DeregisteredRecord{}, ""},
		{"service list", servicecmd.ServicesRecord{}, ""},
		{"service list NAME", servicecmd.InstancesRecord{}, ""},
		{"service watch", servicecmd.InstanceChangeRecord{}, perChange},
		{"Instance", servicecmd.InstanceRecord{}, ""},
	},
	"Configuration": {
		{"config get, config set, config rollback, config watch", servicecmd.ConfigRecord{}, "´set´ and ´rollback´ print the new version, and ´watch´ prints one line per version."},
		{"config history", servicecmd.ConfigHistoryRecord{}, ""},
		{"config schema", servicecmd.ConfigSchemaRecord{}, ""},
		{"config list", servicecmd.ConfigListRecord{}, ""},
		{"Configuration summary", servicecmd.ConfigSummary{}, ""},
	},
	"Access": {
		{"getAcl", accesscmd.ACLRecord{}, ""},
		{"setAcl", accesscmd.SetACLRecord{}, "With ´-R´, the other fields describe the node at ´path´."},
		{"acl check", accesscmd.PermissionRecord{}, "One line per verb."},
		{"whoami", accesscmd.IdentityRecord{}, "[Standby clusters](standby.md#the-source-is-secured-later) explains ´closed´."},
		{"user add, user role, user password, user token --revoke", accesscmd.UserRecord{}, ""},
		{"Token", accesscmd.TokenRecord{}, ""},
		{"user list", accesscmd.UsersRecord{}, ""},
		{"user token", accesscmd.NewTokenRecord{}, ""},
		{"user rotate", accesscmd.RotatedRecord{}, ""},
		{"user delete, role delete", accesscmd.DeletedAccountRecord{}, ""},
		{"role set", accesscmd.RoleRecord{}, ""},
		{"role list", accesscmd.RolesRecord{}, ""},
		{"access required, access open", accesscmd.AccessRecord{}, ""},
		{"access dns", accesscmd.PublishedRecord{}, ""},
		{"access copy", mirrorcmd.AccessCopy{}, ""},
	},
	"Namespaces and quotas": {
		{"namespace create, namespace set, namespace delete", accesscmd.NamespaceChangeRecord{}, ""},
		{"namespace list", accesscmd.NamespacesRecord{}, ""},
		{"Namespace", nodejson.Namespace{}, ""},
		{"Namespace usage", nodejson.Resource{}, ""},
		{"listquota, setquota, delquota", accesscmd.QuotasRecord{}, ""},
		{"Quota", accesscmd.QuotaRecord{}, "[Limits](limits.md#quotas) explains quotas and their allowances."},
		{"Quota usage", accesscmd.LimitRecord{}, ""},
	},
	"Mirrors": {
		{"mirror run, mirror switch", mirror.Event{}, "One line per event."},
		{"mirror status, mirror promote, mirror reset, mirror source-gone", mirrorcmd.MirrorsRecord{}, ""},
		{"Mirror", mirrorcmd.MirrorRecord{}, "[Standby clusters](standby.md#monitoring) lists the states."},
		{"Rejected write", mirrorcmd.DirectWriteRecord{}, ""},
		{"mirror forget", nil, noObject},
	},
	"Sessions": {
		{"session, session create, connect, login", command.SessionRecord{}, ""},
		{"sessions", nodejson.Session{}, "One line per session."},
		{"sessions --watches", statuscmd.WatchingSessionRecord{}, "One line per client. ´id´ is empty for an etcd client."},
		{"close", command.ClosedRecord{}, ""},
		{"kill-session", statuscmd.KilledRecord{}, ""},
		{"session keep, session end", nil, noObject},
	},
	"Cluster status": {
		{"status", health.Cluster{}, ""},
		{"Problem or notice", health.Problem{}, "[Monitoring](monitoring.md#problems) lists the codes."},
		{"Server", health.Server{}, ""},
		{"Server report", health.Report{}, ""},
		{"Timing", health.Timing{}, ""},
		{"Broken link", health.BrokenLink{}, ""},
		{"Raise", health.Raise{}, "The [automatic raise](upgrade.md#feature-levels) of the feature level."},
		{"Migration", health.Migration{}, "The progress of a [migration from ZooKeeper](migration.md)."},
	},
	"Other commands": {
		{"history", command.HistoryRecord{}, ""},
		{"History entry", command.HistoryEntry{}, ""},
		{"redo", nil, "The repeated command as plain text, and then that command's output."},
		{"quit", nil, noObject},
		{"version", statuscmd.VersionRecord{}, ""},
		{"completion", command.CompletionRecord{}, ""},
		{"help", command.HelpRecord{}, ""},
	},
	"Shared objects": {
		{"Stat", nodejson.Stat{}, ""},
		{"Event", watchset.EventFields{}, `Each watch event is a line of its own, such as ´{"event":{"type":"Created","path":"/app","zxid":"0x4"}}´. ` +
			"A watch that ends without an event prints the type ´Ended´. The object under ´event´ has these fields:"},
		{"Encoded data", nodejson.Data{}, ""},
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
		Path    string                `json:"path"`           // the parent's path
		Entries []nodecmd.EntryRecord `json:"entries"`        // the children
		Stat    *nodejson.Stat        `json:"stat"`           // the parent's metadata
		More    *bool                 `json:"more,omitempty"` // with `--page`, whether another page follows
	}
	streamedPaths struct {
		Path  string   `json:"path"`  // the root of the subtree
		Paths []string `json:"paths"` // the paths of its nodes
		Zxid  string   `json:"zxid"`  // the transaction as of which they were read
	}
	streamedUsage struct {
		nodecmd.Usage
		Children []nodecmd.Usage `json:"children"` // the size of each child's subtree
		Zxid     string          `json:"zxid"`     // the transaction as of which the nodes were read
	}
)
