package chaos

import (
	"context"
	"errors"
	"fmt"
)

// powerLoss kills servers and discards everything that they have not synced.
type powerLoss struct{ *kill }

func newPowerLoss(s *site) fault     { return powerLoss{newKill(s).(*kill)} }
func newPowerLossMost(s *site) fault { return powerLoss{newKillMost(s).(*kill)} }
func newPowerLossAll(s *site) fault  { return powerLoss{newKillAll(s).(*kill)} }

func (f powerLoss) begin(ctx context.Context) (string, error) {
	told, err := f.kill.begin(ctx)
	for _, i := range f.killed {
		err = errors.Join(err, f.volumes[i].cutPower())
	}
	return fmt.Sprintf("%s, with the loss of unsynced data", told), err
}
