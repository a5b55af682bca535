package login

import (
	"container/list"
	"time"
)

const (
	freeFailures = 5                // failures allowed without a delay, since people mistype
	firstWait    = time.Second      // delay after the next failure; each further one doubles it
	longestWait  = time.Minute      // maximum delay
	forgetAfter  = 10 * time.Minute // time without a failure after which the count resets
	slowedMax    = 10_000           // maximum tracked (user, address) pairs; the oldest are evicted
)

// slowdown tracks failed logins per user and address, and imposes an exponential backoff.
type slowdown struct {
	now     func() time.Time
	entries map[sum]*list.Element // each element holds a *failures
	oldest  list.List             // ordered by last failure, oldest first
}

type failures struct {
	place  sum
	number int
	latest sum // HMAC of the password in the last attempt
	last   time.Time
}

func (s *slowdown) init(now func() time.Time) { s.now, s.entries = now, map[sum]*list.Element{} }

// wait returns how long the next attempt has to wait.
func (s *slowdown) wait(place sum) time.Duration {
	e := s.entries[place]
	if e == nil {
		return 0
	}
	f := e.Value.(*failures)
	since := s.now().Sub(f.last)
	if since >= forgetAfter {
		s.forget(place)
		return 0
	}
	wait := waitAfter(f.number) - since
	if wait <= 0 {
		return 0
	}
	// Round up to whole seconds for the error message.
	return (wait + time.Second - 1).Truncate(time.Second)
}

// waitAfter returns the backoff after the given number of failures.
func waitAfter(failures int) time.Duration {
	if failures <= freeFailures {
		return 0
	}
	return min(firstWait<<min(failures-freeFailures-1, 10), longestWait)
}

// attempted counts a login attempt as a failure, unless its password is the same as in the previous
// attempt. Otherwise a client that retries while the server is overloaded would lock itself out.
func (s *slowdown) attempted(place, password sum) {
	if e := s.entries[place]; e == nil || e.Value.(*failures).latest != password {
		s.failed(place)
		s.entries[place].Value.(*failures).latest = password
	}
}

func (s *slowdown) failed(place sum) {
	if e := s.entries[place]; e != nil {
		f := e.Value.(*failures)
		f.number++
		f.last = s.now()
		s.oldest.MoveToBack(e)
		return
	}
	if len(s.entries) >= slowedMax {
		s.forget(s.oldest.Front().Value.(*failures).place)
	}
	s.entries[place] = s.oldest.PushBack(&failures{place: place, number: 1, last: s.now()})
}

func (s *slowdown) forget(place sum) {
	if e := s.entries[place]; e != nil {
		s.oldest.Remove(e)
		delete(s.entries, place)
	}
}
