package consensus

import (
	"errors"
	"testing"

	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
)

func TestOlderPeerStopsServerOnlyBelowFloor(t *testing.T) {
	c := Config{FloorLevel: 16, NewestLevel: 17}
	for name, test := range map[string]struct {
		own, peer, peerNewest uint64
		refused               bool
	}{
		"same release":                {15, 15, 17, false},
		"previous release":            {15, 15, 16, true},
		"release before that":         {15, 15, 15, true},
		"release without levels":      {1, 0, 0, true},
		"at the floor":                {16, 16, 16, false},
		"raised while it was down":    {15, 16, 16, false},
		"the peer has yet to follow":  {16, 15, 15, false},
		"joining below the floor":     {1, 15, 16, true},
		"joining at the floor":        {1, 16, 16, false},
		"new cluster":                 {1, 1, 16, false},
		"new cluster with an old one": {1, 1, 15, true},
	} {
		var dir dataDir
		dir.level.Store(test.own)
		err := c.checkPeerRelease(&dir, peerquery.Answer{Info: &peerquery.Info{Level: test.peer, NewestLevel: test.peerNewest}})
		if errors.Is(err, ReasonRelease) != test.refused {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
