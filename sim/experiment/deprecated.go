package experiment

import "encoding/json"

// MarshalJSON adds the former names of two fields.
func (p Point) MarshalJSON() ([]byte, error) {
	type fields Point
	return json.Marshal(struct {
		fields
		Worlds        int     `json:"worlds"`
		OverlapWorlds float64 `json:"overlap_worlds"`
	}{fields(p), p.Simulations, p.OverlapSimulations})
}
