// SPDX-License-Identifier: Apache-2.0

// One node's part in a series of updates, as in bench/service/update_series.hpp.
package main

import (
	"fmt"
	"math/big"
	"strings"
	"sync"
	"time"
)

// Update i of a series has the version first+i. The member of rank i%owners makes it at begin+i/perSecond.
type series struct {
	beginNanoseconds           int64
	perSecond                  float64
	first, count, rank, owners int
	stride                     int // the arrival of every update whose index is a multiple of this is timed
}

func readSeries(words []string) (s series) {
	_, err := fmt.Sscan(strings.Join(words, " "),
		&s.beginNanoseconds, &s.perSecond, &s.first, &s.count, &s.rank, &s.owners, &s.stride)
	check(err)
	return s
}

func (s series) untilDue(index int) time.Duration {
	return time.Duration(s.beginNanoseconds + int64(1e9*float64(index)/s.perSecond) - monotonicNanoseconds())
}

// A tally has the updates of one series that this node has seen.
type tally struct {
	mutex    sync.Mutex
	series   series
	seen     big.Int       // bit i: update i
	arrivals map[int]int64 // nanoseconds, by version
	awaited  int           // the series is complete with the updates from this index on
	pending  int           // of those
}

// newTally awaits every update if they can overtake each other, and otherwise the last one of every owner.
func newTally(s series, canOvertake bool) *tally {
	t := &tally{series: s, arrivals: map[int]int64{}}
	if !canOvertake && s.count > s.owners {
		t.awaited = s.count - s.owners
	}
	t.pending = s.count - t.awaited
	return t
}

// add returns isComplete once: when the last awaited update has arrived.
func (t *tally) add(version int) (isNew, isComplete bool) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	index := version - t.series.first
	if index < 0 || index >= t.series.count || t.seen.Bit(index) == 1 {
		return false, false
	}

	t.seen.SetBit(&t.seen, index, 1)
	if index%t.series.stride == 0 {
		t.arrivals[version] = monotonicNanoseconds()
	}
	if index < t.awaited {
		return true, false
	}
	t.pending--
	return true, t.pending == 0
}

// count returns whether the update is of the current series, and new to this node.
func (n *node) count(version int) bool {
	t := n.tally.Load()
	if t == nil {
		return false
	}
	isNew, isComplete := t.add(version)
	if isComplete {
		n.report("complete", t.series.first, 0)
	}
	return isNew
}

// makeUpdates ends early if its tally is reported.
func (n *node) makeUpdates(t *tally) {
	s := t.series
	for index := s.rank; index < s.count; index += s.owners {
		time.Sleep(s.untilDue(index))
		if n.tally.Load() != t {
			return
		}
		if n.broadcasts != nil {
			n.spread(s.first + index)
			continue
		}
		n.count(s.first + index)
		n.version.Store(int64(s.first + index))
		// The timeout only ends the wait for the broadcast, which goes on.
		_ = n.list.Load().UpdateNode(time.Nanosecond)
	}
}

func (n *node) beginUpdates(s series) {
	t := newTally(s, n.broadcasts != nil)
	n.tally.Store(t)
	go n.makeUpdates(t)
}

func (n *node) reportTally() {
	t := n.tally.Swap(nil)
	if n.broadcasts != nil {
		n.broadcasts.clear() // the backlog of a rate that was too high must not fail the next one
	}
	t.mutex.Lock()
	defer t.mutex.Unlock()
	var lines strings.Builder
	for version, at := range t.arrivals {
		lines.WriteString(n.event(at, "arrived", version, 0))
	}
	fmt.Print(lines.String() + n.event(monotonicNanoseconds(), "tally", t.series.first, "0x"+t.seen.Text(16)))
}
