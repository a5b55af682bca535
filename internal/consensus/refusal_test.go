package consensus

import (
	"errors"
	"testing"
)

func TestReasonsHaveNamesAndRefusalsKeepTheirCause(t *testing.T) {
	for r := ReasonConfig; r <= ReasonMembers; r++ {
		if r.Error() == "unknown reason" {
			t.Errorf("reason %d has no name", r)
		}
	}
	if ReasonNotMember != 18 || ReasonMember != 19 || ReasonQuorum != 25 || ReasonMembers != 26 {
		t.Error("the number of a reason has changed")
	}
	if Reason(0).Error() != "unknown reason" || Reason(200).Error() != "unknown reason" {
		t.Error("reasons that do not exist have names")
	}
	cause := errors.New("cause")
	err := error(&Refusal{Reason: ReasonPort, Detail: "what to do", Err: cause})
	if !errors.Is(err, ReasonPort) || errors.Is(err, ReasonLog) || !errors.Is(err, cause) || err.Error() != "what to do: cause" {
		t.Errorf("%v", err)
	}
}
