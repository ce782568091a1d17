package admit

import (
	"time"

	"github.com/balsa-raft/balsa/internal/budget/fair"
	"github.com/balsa-raft/balsa/internal/diagnosis"
)

// holderInterval is how often the largest holder of a resource is searched while calls are refused.
const holderInterval = 250 * time.Millisecond

// shortage is the recent refusals for lack of one resource.
type shortage struct {
	refused     int64 // since the first one that is still reported
	last        time.Time
	searchedAt  time.Time
	holder      *Client // the largest at a refusal; nil if no client held any
	held, total int64   // by holder, and by all clients
}

// NoteRejection records that a call was rejected because a resource is short. client is the call's, and may be nil.
func (s *Tracker) NoteRejection(resource fair.Resource, client *fair.Ledger) {
	if client != nil {
		client.Refusals.Add(1)
	}
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	short := &s.shortages[resource]
	if now.Sub(short.last) > diagnosis.ShortageWindow {
		*short = shortage{}
	}
	short.refused++
	short.last = now
	if now.Sub(short.searchedAt) >= holderInterval {
		short.searchedAt = now
		s.findHolder(resource, client, short)
	}
}

// findHolder is called with the mutex held.
func (s *Tracker) findHolder(resource fair.Resource, refused *fair.Ledger, short *shortage) {
	short.holder = nil
	short.held = 0
	short.total = 0
	for _, c := range s.known {
		held := c.Ledger.Held(resource)
		short.total += held
		isOversized := resource == fair.MemoryOfOneCall && &c.Ledger == refused
		if held > short.held || isOversized {
			short.holder = c
			short.held = held
		}
	}
}

// Shortages returns the resources for whose lack calls were refused within diagnosis.ShortageWindow.
func (s *Tracker) Shortages() (all []diagnosis.Shortage) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for resource, short := range s.shortages {
		age := time.Since(short.last)
		if age > diagnosis.ShortageWindow {
			continue
		}
		reported := diagnosis.Shortage{
			Resource: fair.Resource(resource).String(), Refused: short.refused, Age: age,
			Held: short.held, Total: short.total,
		}
		if short.holder != nil {
			reported.Holder = short.holder.Name.String()
			reported.Prefix = short.holder.prefix
		}
		all = append(all, reported)
	}
	return all
}

// LargestHolder returns the client that holds the most of a resource, or "", and its bytes.
func (s *Tracker) LargestHolder(resource fair.Resource) (name string, held int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var found shortage
	s.findHolder(resource, nil, &found)
	if found.holder == nil {
		return "", 0
	}
	return found.holder.Name.String(), found.held
}
