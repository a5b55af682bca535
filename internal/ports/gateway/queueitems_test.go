package gateway_test

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/decoy"
)

type listedItem struct {
	ID, Name, Czxid, State, Text string
	Attempts                     int
}

type itemPage struct {
	Items []listedItem
	Next  map[string]string
}

func (s *site) items(t *testing.T, request string, headers ...string) (page itemPage) {
	t.Helper()
	if err := json.Unmarshal([]byte(s.expect(t, 200, request, "", headers...).body), &page); err != nil {
		t.Fatal(err)
	}
	return page
}

func TestQueueIsOperatedInNamespace(t *testing.T) {
	t.Parallel()
	c := decoy.Start(t, 1)
	s, login := serve(t, c.Cluster, 0), "Authorization: Bearer "+c.Member
	session, in := "Coxswain-Session: "+walkSession(t, s, c.Member), "?namespace="+decoy.Inside
	only := func(state string, attempts int) listedItem {
		t.Helper()
		items := s.items(t, "GET /v1/queues/q/items"+in, login).Items
		if len(items) != 1 || items[0].State != state || items[0].Attempts != attempts || items[0].Text != "job" {
			t.Fatalf("got %+v, want one %s item after %d attempts", items, state, attempts)
		}
		return items[0]
	}
	cancel := func(status int, item listedItem) {
		t.Helper()
		s.expect(t, status, "POST /v1/queues/q/cancel"+in, `{"id":"`+item.Name+`","czxid":"`+item.Czxid+`"}`, login)
	}
	s.expect(t, 201, "POST /v1/queues/q"+in, "job", login)
	id := "/queues/q/items/" + only("ready", 0).Name
	for attempts := range 2 {
		only("ready", attempts)
		hold := s.expect(t, 200, "POST /v1/queues/q/take"+in, "", login, session).contender().Hold
		cancel(409, only("claimed", attempts+1))
		s.expect(t, 204, "POST /v1/queues/q/release"+in+"&delay=1h", "", login, "Coxswain-Hold: "+hold)
		due := "POST /v1/queues/q/items/" + only("delayed", attempts+1).Name + "/due" + in
		s.expect(t, 204, due, "", login)
		s.expect(t, 404, due, "", login)
	}
	item := only("ready", 2)
	cancel(400, listedItem{Name: item.Name})
	cancel(400, listedItem{Name: "a/" + item.Name, Czxid: item.Czxid})
	cancel(404, listedItem{Name: item.Name, Czxid: "1"})
	for guard, status := range map[string]int{`"text":null`: 400, `"base64":null`: 400, `"json":null`: 404, `"text":""`: 404, `"base64":""`: 404} {
		s.expect(t, status, "POST /v1/queues/q/cancel"+in, `{"id":"`+item.ID+`",`+guard+`}`, login)
	}
	if item.ID != id {
		t.Errorf("the retried item has the ID %s", item.ID)
	}
	cancel(204, item)
	cancel(404, item)
}

func TestQueueListsCoverEveryNameAndState(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		s := sites[0]
		delayed := strings.Repeat(`{"enqueue":{"queue":"pay","text":"","delay":"1h"}},`, 70)
		s.run(t, []step{
			{"GET /v1/queues", "", "", 200, `{"queues":[]}`},
			{"GET /v1/queues/pay/items", "", "", 200, `"items":[]`},
			{"POST /v1/transactions", `{"then":[` + delayed + `{"enqueue":{"queue":"pay","text":"now"}}]}`, "", 200, ""},
			{"POST /v1/queues/pay%2Fretry", strings.Repeat("x", 5000), "", 201, ""},
			{"POST /v1/queues/items", "", "", 201, ""},
			{"GET /v1/queues", "", "", 200, `"/queues/pay","length":71,"consumers":0,"counts":{"ready":1,"claimed":0,"delayed":70`},
			{"GET /v1/queues", "", "", 200, `"/queues/pay/retry","length":1`},
			{"GET /v1/queues", "", "", 200, `[{"queue":"/queues/items"`},
			{"PUT /v1/nodes/namespaces/team/queues/failed/items/500-0000000001?parents=true", "x", "", 201, ""},
			{"GET /v1/queues", "", "", 200, `"/namespaces/team/queues/failed","length":1`},
			{"GET /v1/queues/pay/items", "", "", 200, `"text":"now"`},
			{"GET /v1/queues/pay%2Fretry/items", "", "", 200, `"bytes":5000,"origin"`},
			{"GET /v1/explain/?recursive", "", "", 200, `"explanations":[]`}, // a delay is not a lease
		})
		first := s.items(t, "GET /v1/queues/pay/items")
		second := s.items(t, "GET /v1/queues/pay/items?after="+first.Next["delayed"])
		if len(first.Items) != 51 || len(second.Items) != 21 || len(second.Next) != 0 {
			t.Errorf("pages of %d and %d items, then %v", len(first.Items), len(second.Items), second.Next)
		}
	})
}

func TestQueueListsReadyItemsInDeliveryOrder(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		s := sites[0]
		s.expect(t, 201, "POST /v1/queues/q?delay=1h", "due")
		delayed := s.items(t, "GET /v1/queues/q/items").Items[0]
		for i := range 55 {
			s.expect(t, 201, "POST /v1/queues/q", "plain")
			if i == 5 {
				s.expect(t, 204, "POST /v1/queues/q/items/"+delayed.Name+"/due", "")
			}
		}
		first := s.items(t, "GET /v1/queues/q/items")
		second := s.items(t, "GET /v1/queues/q/items?after="+first.Next["ready"])
		if len(first.Items) != 50 || first.Items[6].Text != "due" || len(second.Items) != 6 || len(second.Next) != 0 {
			t.Errorf("got %+v, then %+v", first, second)
		}
	})
}

func TestQueueListPagesThroughAPausedQueue(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		s := sites[0]
		const count = 2*50 + 10
		for i := range count - 1 {
			s.expect(t, 201, "POST /v1/queues/q", strconv.Itoa(1+i))
		}
		s.expect(t, 201, "POST /v1/queues/q?priority=1", "0")
		s.expect(t, 204, "PUT /v1/queues/q/pause", "")
		var items []listedItem
		after := ""
		for range 3 {
			page := s.items(t, "GET /v1/queues/q/items?state=ready"+after)
			items = append(items, page.Items...)
			after = "&after=" + page.Next["ready"]
		}
		for i := range count {
			if len(items) != count || items[i].Text != strconv.Itoa(i) || after != "&after=" {
				t.Fatalf("got %+v, then %s", items, after)
			}
		}
	})
}

func TestQueueListsDelayedItemsSoonestFirst(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		s := sites[0]
		const count = 53
		for i := range count {
			hours := strconv.Itoa(1 + i*7%count)
			s.expect(t, 201, "POST /v1/queues/q?delay="+hours+"h", hours)
		}
		first := s.items(t, "GET /v1/queues/q/items")
		items := append(first.Items, s.items(t, "GET /v1/queues/q/items?after="+first.Next["delayed"]).Items...)
		for i := range count {
			if len(items) != count || items[i].Text != strconv.Itoa(1+i) {
				t.Fatalf("got %+v", items)
			}
		}
	})
}

func TestQueueListSurvivesAFailedSearchOfTheRoot(t *testing.T) {
	t.Parallel()
	c := decoy.Start(t, 1)
	s, login := serve(t, c.Cluster, 0), "Authorization: Bearer "+c.Member
	s.expect(t, 201, "POST /v1/queues/kept?namespace="+decoy.Inside, "job", login)
	body := s.expect(t, 200, "GET /v1/queues?everywhere=true", "", login).body
	var list struct{ Partial bool }
	if err := json.Unmarshal([]byte(body), &list); err != nil || !list.Partial || !strings.Contains(body, "/queues/kept") {
		t.Errorf("got %s, %v; want a partial list with the queue kept", body, err)
	}
}
