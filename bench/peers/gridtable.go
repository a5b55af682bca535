package main

import (
	"fmt"
	"strings"
)

// A score holds one contender's rates in a heat, by operation and round, or its first error.
type score struct {
	rates map[string]series
	err   error
}

func (s *score) rate(operation string) string {
	if s.err != nil {
		return "**failed**"
	}
	return number(s.rates[operation].median())
}

// ratioTo returns the median and the range of the ratios within each round.
func (s *score) ratioTo(other *score, operation string) string {
	if s.err != nil || other.err != nil {
		return "**failed**"
	}
	var ratios series
	for round, rate := range s.rates[operation] {
		ratios = append(ratios, rate/other.rates[operation][round])
	}
	least, most := ratios.ends()
	return fmt.Sprintf("%s (%s–%s)", number(ratios.median()), number(least), number(most))
}

func gridHeader(withBaseline bool) string {
	columns := []string{"Cell", "Peer", "coxswain/s", "Peer/s", "Ratio to peer"}
	if withBaseline {
		columns = append(columns, "Baseline/s", "Ratio to baseline")
	}
	return tableRow(columns) + "\n|---|---|" + strings.Repeat("---:|", len(columns)-2)
}

// gridRow formats the scores of a cell. base is nil if there is no baseline.
func gridRow(c cell, own, peer, base *score) string {
	columns := []string{c.String(), c.peer, own.rate(c.operation), peer.rate(c.operation), own.ratioTo(peer, c.operation)}
	if base != nil {
		columns = append(columns, base.rate(c.operation), own.ratioTo(base, c.operation))
	}
	return tableRow(columns)
}

func tableRow(columns []string) string { return "| " + strings.Join(columns, " | ") + " |" }
