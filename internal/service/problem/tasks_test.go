package problem_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/internal/service/problem"
)

func TestTaskFailsUntilItSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := problem.New(zerolog.Nop())
		expect := func(text string) {
			t.Helper()
			if got := l.Current(); text == "" && len(got) > 0 || text != "" && (len(got) != 1 || !strings.Contains(got[0].What, text)) {
				t.Errorf("got %+v, want %q", got, text)
			}
		}
		copying, saving := l.Task(1, "copying"), l.Task(1, "saving")
		_ = copying.Run(time.Minute, func() error {
			for range 100 {
				time.Sleep(59 * time.Second)
				copying.Progress(0)
			}
			copying.Progress(time.Hour)
			time.Sleep(time.Hour)
			expect("")
			time.Sleep(61 * time.Second)
			expect("copying (no progress")
			saving.Finish(errors.New("disk error"))
			expect("copying (no progress")
			return nil
		})
		expect("failing: saving (disk error)")
		saving.Finish(nil)
		time.Sleep(time.Hour)
		expect("")
	})
}
