package timeline

import (
	"encoding/json"
	"time"
)

// band is an interval in which a state lasted.
type band struct {
	From  time.Duration `json:"from"`
	To    time.Duration `json:"to"`
	State string        `json:"state,omitempty"`
	Token string        `json:"token,omitempty"`
	Entry int           `json:"entry"`          // that began it
	Open  bool          `json:"open,omitempty"` // it lasts until the end of the simulation
}

// track is a sequence of bands. Bands with different keys may overlap; a band ends when another one with its key begins.
type track struct {
	bands []band
	open  map[string]int // by key, the index of the band that has not ended
}

func newTrack() *track { return &track{bands: []band{}, open: map[string]int{}} }

// MarshalJSON returns the bands.
func (s *track) MarshalJSON() ([]byte, error) { return json.Marshal(s.bands) }

// begin adds a band, unless the last one with that key has the same state and token.
func (s *track) begin(key string, b band) {
	if i, ok := s.open[key]; ok && s.bands[i].State == b.State && s.bands[i].Token == b.Token {
		return
	}
	s.end(key, b.From)
	s.open[key] = len(s.bands)
	s.bands = append(s.bands, b)
}

// end ends the band with that key, and reports whether there was one.
func (s *track) end(key string, at time.Duration) bool {
	i, ok := s.open[key]
	if ok {
		s.bands[i].To = at
		delete(s.open, key)
	}
	return ok
}

func (s *track) endAll(at time.Duration) {
	for key := range s.open {
		s.end(key, at)
	}
}

// finish ends all bands at the end of the simulation.
func (s *track) finish(at time.Duration) {
	for _, i := range s.open {
		s.bands[i].Open = true
	}
	s.endAll(at)
}
