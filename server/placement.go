package server

import "slices"

// leaderRank returns this server's position in PreferredLeaders, from 1, or 0.
func (c *Config) leaderRank() uint { return uint(slices.Index(c.PreferredLeaders, c.ID) + 1) }

// mayLead reports whether PreferredLeaders lets this server ask for the leadership.
func (c *Config) mayLead() bool { return len(c.PreferredLeaders) == 0 || c.leaderRank() > 0 }

// leaderRank implements [consensus.Config].LeaderRank. A transfer blocks writes until its target
// has caught up, so a lagging server is not fit.
func (m *monitor) leaderRank() (rank uint, fit bool) {
	limits := m.limits.Load()
	// Until the server has served, the log may still be opening.
	return limits.leaderRank, limits.mayLead && m.replica.hasServed() && m.ready() && m.freshness.recentlyCurrent()
}
