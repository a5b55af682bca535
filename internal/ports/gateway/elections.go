package gateway

import (
	"cmp"
	"context"
	"net/http"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/recipes"
)

// HTTP elections use package recipes, so native clients such as "cox elect NAME" can take part.

const electionPath = "/v1/elections/{name...}"

var electionRoutes = []route{
	{
		method: "GET", path: electionPath, summary: "get the current leader; term is absent if there is none",
		params: []param{{"follow", "stream leader changes", openapi.Boolean}, sinceParam},
		id:     "getLeader", answer: getElection, stale: true,
		returns: []response{{http.StatusOK, mediaJSON, termJSON{}}, {http.StatusOK, mediaEvents, termJSON{}}},
	},
	{
		method: "POST", path: electionPath, summary: "campaign for leadership; repeating the request returns the same term", body: "optional value to publish as leader",
		params: []param{waitParam, compatibleParam, ticketParam}, session: true,
		id: "campaign", answer: postElection, guards: []string{keyHeader},
		returns: []response{{http.StatusOK, mediaJSON, termJSON{}}, queuedResponse},
	},
	{
		method: "PUT", path: electionPath, summary: "replace the value of the session's candidate", body: "the value", session: true,
		id: "proclaim", answer: putElection, guards: writeGuards,
		returns: []response{noContent},
	},
	{
		method: "DELETE", path: electionPath, summary: "resign, or withdraw the session's candidate", session: true,
		id: "resign", answer: deleteElection, params: []param{leaveParam}, guards: writeGuards,
		returns: []response{{http.StatusOK, mediaJSON, resignedJSON{}}},
	},
}

// termJSON describes an election's current leader.
type termJSON struct {
	Election string `json:"election"`          // the election's path
	Term     uint64 `json:"term,omitempty"`    // a number that increases with each leader; absent if there is none
	Session  string `json:"session,omitempty"` // the ID of the leader's session
	Hold     string `json:"hold,omitempty"`    // value for the Coxswain-Hold header
	Ticket   string `json:"ticket,omitempty"`  // set if the leader campaigned with `?ticket=`
	valueJSON
	At     string `json:"at,omitempty"`     // zxid as of which this state is reported
	Missed bool   `json:"missed,omitempty"` // there may have been other leaders since the last event
}

func newTerm(election string, t *recipes.Term) termJSON {
	answer := termJSON{Election: election, Missed: t.Missed}
	if t.At > 0 {
		answer.At = t.At.String()
	}
	if t.Zxid > 0 {
		answer.Term, answer.Session, answer.Hold = uint64(t.Zxid), t.Session.String(), hold{t.Path, t.Zxid}.String()
		answer.valueJSON = newValue(t.Value)
	}
	return answer
}

// election returns the node path of the election named in the URL.
func (r *request) election() (string, error) { return r.named("election", layout.ElectionsRoot) }

func getElection(r *request) error {
	path, err := r.election()
	if err != nil {
		return err
	}
	follow, err := r.flag("follow")
	if err != nil {
		return err
	}
	if follow {
		return r.followNode(path, func() error { return r.followElection(path) })
	}
	if r.query.Has("since") {
		return problem.BadRequest("since requires ?follow=true")
	}
	term, err := r.leader(path)
	if err != nil {
		return err
	}
	r.zxid = term.At
	return r.reply(http.StatusOK, newTerm(path, &term))
}

// leader returns the current term of the election at path.
func (r *request) leader(path string) (recipes.Term, error) {
	if err := r.expectSubtree(path); err != nil {
		return recipes.Term{}, err
	}
	term, _, err := recipes.NewElection(r.client, path).Leader(r.ctx)
	return term, err
}

// followElection streams the current leader and each change of leader.
func (r *request) followElection(path string) error {
	zxid, resumed, err := r.position()
	if err != nil {
		return err
	}
	from := &journalReader{cursor: cursor{zxid: zxid}, idle: (*stream).addNothing}
	from.visible = func(seat *seat, _ *entry) ([]bool, bool, error) { return nil, true, seat.authorized() }
	var pending []byte // a term that was read and not sent yet
	read := func(missed bool) error {
		term, err := r.leader(path)
		if err == nil {
			from.zxid, term.Missed = term.At, missed
			pending = encodeJSON(newTerm(path, &term))
			r.memory().Set(budget.Output, len(pending))
			r.endExpecting()
		}
		return err
	}
	send := func() error {
		if pending != nil {
			r.stream().addEncoded("", from.zxid, pending)
			r.memory().Set(budget.Output, 0)
			pending = nil
		}
		return r.stream().err
	}
	from.missed = func(client.Zxid) error { return cmp.Or(read(true), send()) }
	if !resumed {
		if err := read(false); err != nil {
			return err
		}
	}
	return subscribe(r, subscription[*journal]{
		path: path, kind: "election",
		open: func(reader *client.Client, holder *budget.Holder) (*journal, error) {
			if err := holder.Charge(feedBytes+r.subtreeBytes(path), r.priority()); err != nil {
				return nil, err
			}
			terms, err := recipes.NewElection(reader, path).Observe(r.ctx, recipes.ObserveAfter(recipes.Term{At: from.zxid}))
			if err != nil {
				return nil, err
			}
			return openJournal(&from.cursor, holder, termsOf(terms, path), terms.Close), nil
		},
		join: func(j *journal) bool { return j.attach(&from.cursor, false) },
		serve: func(j *journal, seat *seat) error {
			_ = send() // streamJournal will find any write error in the stream
			return r.streamJournal(j, seat, from)
		},
	})
}

// termsOf returns a function that waits for the next term from terms and encodes it as a journal
// entry.
func termsOf(terms *recipes.Observation, path string) func(context.Context) (*entry, error) {
	return func(ctx context.Context) (*entry, error) {
		select {
		case term, open := <-terms.C():
			if !open {
				return nil, terms.Err()
			}
			return &entry{zxid: term.At, data: encodeJSON(newTerm(path, &term))}, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func postElection(r *request) error {
	path, err := r.election()
	if err != nil {
		return err
	}
	session := r.caller.Session.Session().String()
	if r.query.Has(ticketParam.name) {
		return r.contend(path, recipes.PurposeElection, func(library recipes.Library, commit recipes.CommitFunc) (recipes.Ticket, error) {
			return recipes.NewElection(r.client, path).CompatibleWith(library).Join(r.ctx, r.body.data, commit)
		}, func(c contenderJSON) any {
			return termJSON{Election: path, Term: c.Fence, Session: session, Hold: c.Hold, Ticket: c.Ticket}
		})
	}
	h, err := r.acquire(path, func(library recipes.Library, queue bool, commit recipes.CommitFunc) (recipes.Ticket, error) {
		return recipes.NewElection(r.client, path).CompatibleWith(library).Enter(r.ctx, r.body.data, queue, commit)
	})
	if err != nil {
		return err
	}
	return r.reply(http.StatusOK, termJSON{Election: path, Term: uint64(h.fence), Session: session, Hold: h.String()})
}

func putElection(r *request) error {
	path, err := r.election()
	if err != nil {
		return err
	}
	err = r.withTicket(path, recipes.PurposeElection, func(t recipes.Ticket, commit recipes.CommitFunc) error {
		return t.Set(r.ctx, r.body.data, commit)
	})
	if err != nil {
		return err
	}
	return r.replyEmpty(http.StatusNoContent)
}

type resignedJSON struct {
	Election string `json:"election"` // the election's path
	Released bool   `json:"released"` // always true
}

func deleteElection(r *request) error {
	path, err := r.election()
	if err != nil {
		return err
	}
	if err := r.release(path, recipes.PurposeElection); err != nil {
		return err
	}
	return r.reply(http.StatusOK, resignedJSON{path, true})
}
