package compatible_test

// deliberate lists the names that have changed incompatibly, or have left the promise, since the
// latest release. The changelog has their upgrade steps. Empty the list after a release.
var deliberate = []string{
	// Moved to internal/clientside/plumbing.
	"client.Client.Find", "client.Client.ImportPart", "client.Client.Mirror",
	"client.Client.MirrorBatch", "client.Client.MirrorBatchWithLeases",
	"client.Client.MirrorStamps", "client.Client.Mirrors", "client.NullData",
	"client.PreferReadyItems", "client.ReserveOp", "client.WithCounters", "client.WithJobKey",
	"client.WithLease",

	// Removed, because no other package used them.
	"client.PreferLeaves", "recipes.Queue.CancelThrough", "recipes.Queue.RetryOps",

	// Removed, because it had no effect.
	"server/servertest.WithNewestLevel",

	// Unstable, because they exist for the server.
	"access.Caller", "access.Check", "access.CheckPathRole", "access.CheckStrict",
	"access.CheckWithNamespaces", "access.Concerns", "access.List.Resolve",
	"access.NamespacesReader", "access.Reader", "access.RequiresLogins", "access.Table",

	// Unstable, because they exist for the ports and cox.
	"recipes.CommitFunc", "recipes.CommitWith", "recipes.Delivery.PutBack",
	"recipes.Election.Enter", "recipes.Election.Join", "recipes.ErrNotRegistered",
	"recipes.ErrRegistered", "recipes.Exchange", "recipes.ExplainTreeUpTo", "recipes.FindQueues",
	"recipes.FindTicket", "recipes.InstanceRecord", "recipes.InstanceSpec", "recipes.InstancesIn",
	"recipes.Item", "recipes.Lock.Enter", "recipes.Lock.Join", "recipes.NoSession",
	"recipes.ParseLibrary", "recipes.Queue.AckOp", "recipes.Queue.AllClaimed",
	"recipes.Queue.Claimed", "recipes.Queue.DueOps", "recipes.Queue.ExchangeFor",
	"recipes.Queue.TakeFor", "recipes.Queue.Through", "recipes.RWLock.JoinRead",
	"recipes.Registry.Record", "recipes.Semaphore.Join", "recipes.TakeTokens", "recipes.Ticket",
	"recipes.Tickets",

	// Unstable, because they exist for the server command and for tests.
	"server.Config.Check", "server.Config.CheckAccess", "server.Config.CheckDataDir",
	"server.Config.CheckFiles", "server.Config.ClientAuth", "server.Config.Clock",
	"server.Config.DialRaft", "server.Config.Fatal", "server.Config.Interrupt",
	"server.Config.Listen", "server.Config.ListenRaft", "server.Config.Metrics",
	"server.Config.OpenLog", "server.Config.OutdatedMembers", "server.Config.Pipe",
	"server.Config.ReadHeap", "server.Config.Traced", "server.Config.Waiting",
	"server.ZooKeeperConfig.ImportAdvice",
	"server/servertest.Cluster.Server",

	// Unstable, because they concern the protocol.
	"wire.Code.Class", "wire.Code.EndsSession", "wire.Code.UsesNumber",
}
