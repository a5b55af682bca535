package health

import (
	"reflect"
	"testing"
)

func TestRaiseCombinesServers(t *testing.T) {
	with := func(r Raise) Server {
		r.To = 16
		return Server{Answers: true, Report: &Report{Ready: true, Raise: &r}}
	}
	var (
		due, later = with(Raise{State: RaisePending}), with(Raise{State: RaisePending, InSeconds: 60})
		held, used = with(Raise{State: RaiseHeld}), with(Raise{State: RaiseWaiting, Reason: "in use"})
		unknown    = with(Raise{State: "other"})
		old        = Server{Answers: true, Report: &Report{Ready: true}}
		starting   = Server{Answers: true, Starting: true}
		silent     Server
	)
	waiting := func(why string) *Raise { return &Raise{To: 16, State: RaiseWaiting, Reason: why} }
	for name, test := range map[string]struct {
		level   uint64
		servers []Server
		want    *Raise
	}{
		"all due":        {15, []Server{due, due, due}, due.Report.Raise},
		"last upgrade":   {15, []Server{due, later, due}, later.Report.Raise},
		"one hold":       {15, []Server{silent, used, held, later}, held.Report.Raise},
		"one waits":      {15, []Server{due, used, later}, waiting("in use")},
		"old release":    {15, []Server{due, old, later}, waiting("server 2 has not been upgraded")},
		"starting":       {15, []Server{due, due, starting}, waiting("server 3 is not ready")},
		"silent":         {15, []Server{silent, due, due}, waiting("server 1 does not respond")},
		"unknown state":  {15, []Server{due, unknown}, unknown.Report.Raise},
		"nothing newer":  {15, []Server{old, old}, nil},
		"already raised": {16, []Server{due, old}, nil},
	} {
		c := Cluster{Level: test.level, Servers: test.servers}
		for i := range c.Servers {
			c.Servers[i].ID = uint64(i + 1)
		}
		c.Complete()
		if !reflect.DeepEqual(c.Raise, test.want) || c.Raise != nil && c.Raise.Due() != (name == "all due") {
			t.Errorf("%s: got %+v, want %+v", name, c.Raise, test.want)
		}
	}
}
