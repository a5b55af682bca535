package problem

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/base/duty"
)

// tasks tracks the server's background tasks by name. The failures of all of them are reported as a
// single [health.TaskFailing] problem.
type tasks struct {
	mu       sync.Mutex
	duties   map[string]*duty.Duty
	failures map[string]string
}

// Task returns the [duty.Duty] that monitors the named background task, such as "writing a
// snapshot". While the task is failing, the list contains the problem [health.TaskFailing] for
// server self.
func (l *List) Task(self uint64, name string) *duty.Duty {
	t := &l.tasks
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.duties == nil {
		t.duties, t.failures = map[string]*duty.Duty{}, map[string]string{}
	}
	if t.duties[name] == nil {
		t.duties[name] = duty.New(func(err error) { l.reportTask(self, name, err) })
	}
	return t.duties[name]
}

func (l *List) reportTask(self uint64, name string, err error) {
	t := &l.tasks
	t.mu.Lock()
	defer t.mu.Unlock()
	if err == nil {
		delete(t.failures, name)
	} else {
		t.failures[name] = name + " (" + err.Error() + ")"
	}
	l.Set(time.Now(), len(t.failures) > 0, health.Problem{
		Code: health.TaskFailing, Server: self,
		What: "background work is failing: " + strings.Join(slices.Sorted(maps.Values(t.failures)), ", "),
		Do:   "check the disk or mount that holds those files; the server retries automatically",
	}, "background work succeeds again")
}
