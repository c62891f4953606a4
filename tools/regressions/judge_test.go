package main

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// fake returns a commit whose stories have three parts, and one score with a slack of 10.
func fake(value func(request) float64) playFunc {
	return func(r request) (result, error) {
		return result{Parts: []string{"job", "crash", "pause"}, Scores: []score{{"delay", value(r), 10}}}, nil
	}
}

func constant(value float64) playFunc { return fake(func(request) float64 { return value }) }

// except returns a commit with the score 100, which differs in story 7 by the function's result.
func except(difference func(request) float64) playFunc {
	return fake(func(r request) float64 {
		if r.Seed == 7 {
			return 100 + difference(r)
		}
		return 100
	})
}

func compareFakes(old, new playFunc, exceptions ...exception) (string, error) {
	o := options{old: "abc", stories: 100, examples: 1}
	stories, _ := o.chooseStories()
	var out strings.Builder
	err := o.compare(&out, newJudge(old, new, exceptions), stories)
	return out.String(), err
}

func TestVerdicts(t *testing.T) {
	inVariations := func(differences ...float64) playFunc {
		return except(func(r request) float64 { return differences[r.Variation%len(differences)] })
	}
	oneLossAmongGains := fake(func(r request) float64 {
		if r.Seed == 7 {
			return 200
		}
		return 0
	})
	for _, c := range []struct {
		name       string
		new        playFunc
		exceptions []exception
		want       string
	}{
		{"equal", constant(100), nil, "0      0  ok"},
		{"better", constant(50), nil, "0    100  ok"},
		{"at the slack", inVariations(10), nil, "0      0  ok"},
		{"beyond the slack", inVariations(11), nil, "1      0  WORSE in a story"},
		{"one loss among gains", oneLossAmongGains, nil, "1     99  WORSE in a story"},
		{"worse in each third play", inVariations(50, 0, 0), nil, "1      0  WORSE in a story"},
		{"worse in each fourth play", inVariations(50, 0, 0, 0), nil, "1      0  ok"},
		{"better in one play", inVariations(50, 50, 50, 50, 50, -50), nil, "1      0  ok"},
		{"a little worse everywhere", constant(103), nil, "0      0  WORSE in sum"},
		{"hardly worse everywhere", constant(101), nil, "0      0  ok"},
		{"within an exception", constant(150), []exception{{score: "delay", percent: 20, plus: 30}}, "ok, with an exception"},
		{"with the parts of an exception", constant(150), []exception{{score: "delay", with: "job.*pause", plus: 50}}, "ok, with an exception"},
		{"without one of them", constant(150), []exception{{score: "delay", with: "job.*restore", plus: 50}}, "WORSE in sum"},
		{"beyond an exception", constant(150), []exception{{score: "delay", plus: 30}}, "WORSE in sum"},
	} {
		out, err := compareFakes(constant(100), c.new, c.exceptions...)
		if !strings.Contains(out, c.want+"\n") || errors.Is(err, errWorse) != strings.Contains(c.want, "WORSE") {
			t.Errorf("%s: got %v and\n%s\nwant %q", c.name, err, out, c.want)
		}
	}
}

func TestChanceDoesNotFail(t *testing.T) {
	noisy := func(seed uint64) playFunc {
		random := rand.New(rand.NewPCG(seed, 0))
		return fake(func(request) float64 { return 100 * random.ExpFloat64() })
	}
	for seed := range uint64(100) {
		if out, err := compareFakes(noisy(2*seed), noisy(2*seed+1)); err != nil {
			t.Fatalf("seed %d: %v\n%s", seed, err, out)
		}
	}
}

func TestStoryShrinksToItsCause(t *testing.T) {
	out, _ := compareFakes(constant(100), except(func(r request) float64 {
		if slices.Contains(r.Without, 1) {
			return 0
		}
		return 50
	}))
	const want = "delay: from 100 to 150 in\n    crash\n  make regressions OLD=abc ARGS='-story 7-0-2'\n"
	if !strings.HasSuffix(out, want) {
		t.Errorf("got\n%s\nwant at its end\n%s", out, want)
	}
	if s, err := parseStory("7-0-2"); err != nil || s.Seed != 7 || !slices.Equal(s.Without, []int{0, 2}) {
		t.Errorf("the command's story is %+v, %v", s, err)
	}
}

func TestMistakesFail(t *testing.T) {
	crashes := func(request) (result, error) { return result{}, errors.New("panic") }
	lacksFeature := func(request) (result, error) { return result{}, nil }
	for want, compare := range map[string]func() (string, error){
		"panic":         func() (string, error) { return compareFakes(constant(1), crashes) },
		"no story":      func() (string, error) { return compareFakes(lacksFeature, constant(1)) },
		"unknown score": func() (string, error) { return compareFakes(constant(1), constant(1), exception{score: "typo"}) },
	} {
		if _, err := compare(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestExceptionsEndWithTheirRelease(t *testing.T) {
	const changelog = "# Changelog\n\n## Unreleased\n\n### New entry\n\nText\n\n## v0.18\n\n### Old entry\n"
	for entry, isValid := range map[string]bool{"New entry": true, "New": false, "Old entry": false} {
		if err := checkExceptions([]exception{{entry: entry}}, changelog); (err == nil) != isValid {
			t.Errorf("%q: got %v", entry, err)
		}
	}
}
