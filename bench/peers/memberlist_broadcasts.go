// SPDX-License-Identifier: Apache-2.0

// Updates as user broadcasts, which is memberlist's way for messages that must not replace each other.
// memberlist only carries them. The application drops duplicates, and queues each new message for further gossip.
package main

import (
	"encoding/binary"

	"github.com/hashicorp/memberlist"
)

const (
	// About what muster sends for an update. The version is in the first eight bytes.
	updateBytes = 24
	// memberlist 0.2.2 misreads a datagram of more than 127 messages, because it doubles their count in one byte.
	// The rest is room for a probe and for changes of the membership.
	updatesPerDatagramMax = 120
)

// An update is a UniqueBroadcast, so the queue does not search for older messages that it replaces.
type update []byte

func (u update) Message() []byte                     { return u }
func (update) Invalidates(memberlist.Broadcast) bool { return false }
func (update) UniqueBroadcast()                      {}
func (update) Finished()                             {}

type broadcasts struct {
	queue memberlist.TransmitLimitedQueue
}

// newBroadcasts sends each message so many times. The queue multiplies RetransmitMult by the digits of NumNodes, which
// would allow only coarse steps.
func newBroadcasts(transmissions int) *broadcasts {
	b := &broadcasts{}
	b.queue.RetransmitMult = transmissions
	b.queue.NumNodes = func() int { return 1 }
	b.clear()
	return b
}

// clear leaves one message that fits no datagram. memberlist 0.2.2 restarts its numbering whenever a datagram takes
// the whole queue, and a new message then displaces an older one with the same number.
func (b *broadcasts) clear() {
	b.queue.Reset()
	b.queue.QueueBroadcast(make(update, 1<<16))
}

func (n *node) GetBroadcasts(overhead, limit int) [][]byte {
	if n.broadcasts == nil {
		return nil
	}
	if full := updatesPerDatagramMax * (overhead + updateBytes); limit > full {
		limit = full
	}
	return n.broadcasts.queue.GetBroadcasts(overhead, limit)
}

// spread counts and queues an update of the current series, unless this node has seen it before.
func (n *node) spread(version int) {
	if n.count(version) {
		message := make(update, updateBytes)
		binary.BigEndian.PutUint64(message, uint64(version))
		n.broadcasts.queue.QueueBroadcast(message)
	}
}

// NotifyMsg receives a user broadcast.
func (n *node) NotifyMsg(message []byte) {
	if n.broadcasts != nil && len(message) == updateBytes {
		n.spread(int(binary.BigEndian.Uint64(message)))
	}
}
