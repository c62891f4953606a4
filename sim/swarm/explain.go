package swarm

import (
	"fmt"
	"strings"

	"github.com/simba-go/simba/sim"
)

// explanation is a part of the message of a violation that tells what the clients and the store were doing at that moment.
type explanation func() string

func (e explanation) String() string { return e() }

// explainSession describes the session of a client.
func explainSession(cl *sim.Client) string {
	v := cl.Snapshot()
	if v == nil || cl.Elections == nil {
		return fmt.Sprintf("%s does not run", cl)
	}
	text := fmt.Sprintf("the session of %s is %v", cl, v.State)
	if v.LastErr != nil {
		text += fmt.Sprintf(", and its last call failed: %v", v.LastErr)
	}
	return text
}

// explainName tells who holds a name at the store, and what each client does about it.
func (s *Simulation) explainName(name string) explanation {
	return func() string {
		var parts []string
		if h := s.StoreData().Inspect(s.Store.Now(), []string{name})[0]; h.Held {
			parts = append(parts, fmt.Sprintf("at the store, %s holds it with token %d", h.Label, h.Token))
		} else {
			parts = append(parts, "at the store, it is free")
		}
		for _, cl := range s.Clients {
			parts = append(parts, explainElection(cl, name))
		}
		return strings.Join(parts, "; ")
	}
}

// explainElection describes an election, and its session if that is why it does not lead.
func explainElection(cl *sim.Client, name string) string {
	e := cl.Elections[name]
	switch {
	case e == nil && cl.Live():
		return fmt.Sprintf("%s does not contend", cl)
	case e == nil || !cl.Live():
		return explainSession(cl)
	}
	return fmt.Sprintf("%s is %s", cl, e.Explain())
}
