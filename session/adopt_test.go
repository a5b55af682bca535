package session

import (
	"fmt"
	"testing"
)

func TestZooKeeperPasswordMatchesARealSession(t *testing.T) {
	if got, want := fmt.Sprintf("%x", ZooKeeperPassword(0x200004b8b470002)), "c5554a175c6b9e3b578af4999e880d19"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
