package week_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

// The files regress*_test.go play the stories that tools/regressions compares between two commits.

var servesStories = flag.Bool("serve-stories", false, "let TestPlay serve tools/regressions on the standard input and output")

// storyRequest and storyResult are the lines of JSON that tools/regressions sends and receives.
type storyRequest struct {
	Seed      uint64
	Without   []int  // indexes of parts
	Variation uint64 // the seed of the world
	WantsLog  bool
}

type storyResult struct {
	Parts  []string // of the whole story
	Scores []score  // none if this commit lacks a feature of the story
	Log    []string
}

// TestPlay checks that the replicas of drawn stories start, or serves tools/regressions.
func TestPlay(t *testing.T) {
	if !*servesStories {
		for seed := range uint64(10) {
			respond(t, storyRequest{Seed: seed})
		}
		return
	}
	for in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout); ; {
		var request storyRequest
		if err := in.Decode(&request); err == io.EOF {
			return
		} else if err != nil {
			t.Fatal(err)
		}
		if err := out.Encode(respond(t, request)); err != nil {
			t.Fatal(err)
		}
	}
}

func respond(t *testing.T, request storyRequest) (result storyResult) {
	var parts []part
	for i, p := range drawStory(request.Seed) {
		result.Parts = append(result.Parts, fmt.Sprintf("%s %+v", partName(p), unwrap(p)))
		if !slices.Contains(request.Without, i) {
			parts = append(parts, p)
		}
	}
	if !hasLimiters && slices.ContainsFunc(parts, usesLimiter) {
		return result
	}
	p := playInBubble(t, parts, request.Seed<<8+request.Variation, newMemoryStore)
	result.Scores = p.scores()
	for _, l := range p.story {
		if request.WantsLog && l.who != "JUDGE" && l.at.Sub(p.start) < storyEnd {
			result.Log = append(result.Log, fmt.Sprintf("%s %-9s %s", stamp(l.at), l.who, fmt.Sprintf(l.format, l.args...)))
		}
	}
	return result
}

func playInBubble(t *testing.T, parts []part, seed uint64, newStore func(*leaseClock) store) (p *play) {
	synctest.Test(t, func(*testing.T) { p = playStory(parts, seed, newStore) })
	for _, failure := range p.failures {
		if strings.Contains(failure, "cannot start") {
			t.Fatal(failure)
		}
	}
	return p
}

func usesLimiter(p part) bool {
	q, ok := p.(requests)
	return ok && (q.Call == callAllow || q.Call == callWait)
}

func unwrap(p part) any {
	if i, ok := p.(incident); ok {
		return i.Event
	}
	return p
}

func partName(p part) string { return strings.TrimPrefix(fmt.Sprintf("%T", unwrap(p)), "week_test.") }
