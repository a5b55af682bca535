package verbs

import (
	"github.com/coxswain-io/coxswain/cmd/cox/internal/accesscmd"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/exportcmd"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/holdcmd"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/mirrorcmd"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/nodecmd"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/queuecmd"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/servicecmd"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/statuscmd"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/watchcmd"
)

// All returns the commands, in the order in which help lists them.
func All() []*command.Verb {
	return command.Link([]*command.Verb{
		nodecmd.CreateVerb(), nodecmd.GetVerb(), nodecmd.SetVerb(), nodecmd.PutVerb(), nodecmd.TouchVerb(),
		nodecmd.IncrVerb(), nodecmd.DeleteVerb(), nodecmd.DeleteallVerb(), nodecmd.ExistsVerb(),
		nodecmd.StatVerb(),

		nodecmd.LsVerb(), nodecmd.TreeVerb(), nodecmd.FindVerb(), nodecmd.GrepVerb(), nodecmd.DuVerb(),
		nodecmd.CpVerb(), nodecmd.MvVerb(), nodecmd.GetAllChildrenNumberVerb(), nodecmd.GetEphemeralsVerb(),

		exportcmd.ExportVerb(), exportcmd.ImportVerb(), exportcmd.DiffVerb(), mirrorcmd.MirrorVerb(),

		accesscmd.SetQuotaVerb(), accesscmd.ListQuotaVerb(), accesscmd.DelQuotaVerb(),

		watchcmd.WatchVerb(), watchcmd.AddWatchVerb(), watchcmd.RemovewatchesVerb(),
		watchcmd.PrintwatchesVerb(),

		holdcmd.LockVerb(), holdcmd.UnlockVerb(), holdcmd.OnceVerb(), holdcmd.SemaphoreVerb(),
		holdcmd.LimiterVerb(), holdcmd.ElectVerb(), holdcmd.ObserveVerb(), holdcmd.BarrierVerb(),
		queuecmd.QueueVerb(), servicecmd.GroupVerb(), servicecmd.ServiceVerb(), servicecmd.ConfigVerb(),
		holdcmd.WhyVerb(),

		nodecmd.MultiVerb(), nodecmd.TxnVerb(), nodecmd.SyncVerb(),

		accesscmd.GetACLVerb(), accesscmd.SetACLVerb(), accesscmd.ACLVerb(), accesscmd.WhoamiVerb(),
		command.Builtin("login"), accesscmd.UserVerb(), accesscmd.RoleVerb(), accesscmd.NamespaceVerb(),
		accesscmd.AccessVerb(),

		statuscmd.StatusVerb(), command.Builtin("session"), statuscmd.SessionsVerb(),
		statuscmd.KillSessionVerb(), command.Builtin("connect"), command.Builtin("close"),
		command.Builtin("history"), command.Builtin("redo"), command.Builtin("quit"),

		statuscmd.VersionVerb(), command.Builtin("completion"), command.Builtin("help"),
	})
}
