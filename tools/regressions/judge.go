package main

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"slices"

	"golang.org/x/sync/errgroup"
)

// Goroutines are not scheduled by the seed, and each change to the code shifts the random numbers.
// So equal commits differ by chance, in both directions alike. These limits keep chance from failing
// the command.
const (
	// confirmations is the number of variations in which a story must be worse, without being better
	// in one. For a story that was worse by chance, the odds of that are below 1 in 100,000.
	confirmations = 18
	// shrinkConfirmations is enough while a story shrinks, because the result is confirmed again.
	shrinkConfirmations = 3
	// A sum is worse if it has grown by sumSlack of its old value, and by standardErrors. The odds of
	// that are about 1 in 30,000.
	sumSlack       = 0.02
	standardErrors = 4
)

type playFunc func(request) (result, error)

// judge plays stories on both commits, and decides which scores are worse.
type judge struct {
	old, new   playFunc
	exceptions []exception
	played     map[string]pair // by story and variation
}

func newJudge(old, new playFunc, exceptions []exception) *judge {
	return &judge{old, new, exceptions, make(map[string]pair)}
}

// row is the verdict on one score.
type row struct {
	name          string
	index         int // in result.Scores
	old, new      float64
	worse, better int // stories, each played once
	isSumWorse    bool
	hasException  bool
	examples      []pair // confirmed and shrunk
}

func (j *judge) play(s story, variation int) (pair, error) {
	key := fmt.Sprint(s, "/", variation)
	if p, ok := j.played[key]; ok {
		return p, nil
	}
	p, err := j.playBoth(request{story: s, Variation: variation})
	j.played[key] = p
	return p, err
}

func (j *judge) playBoth(r request) (pair, error) {
	p := pair{story: r.story}
	var both errgroup.Group
	both.Go(func() (err error) { p.old, err = j.old(r); return err })
	both.Go(func() (err error) { p.new, err = j.new(r); return err })
	err := both.Wait()
	return p, err
}

// excess returns by how much a score has grown, beyond its exceptions.
func (j *judge) excess(p pair, score int) float64 {
	old := p.old.Scores[score]
	return p.new.Scores[score].Value - old.Value - allowance(j.exceptions, old, p.parts())
}

func (j *judge) isWorse(p pair, score int) bool {
	return j.excess(p, score) > p.old.Scores[score].Slack
}

func isBetter(p pair, score int) bool {
	return p.old.Scores[score].Value-p.new.Scores[score].Value > p.new.Scores[score].Slack
}

// judgeScores returns a row for each score. Its examples come from the smallest stories.
func (j *judge) judgeScores(played []pair, examples int) (rows []row, err error) {
	slices.SortStableFunc(played, bySize)
	for i := range played[0].old.Scores {
		r := j.sum(played, i)
		for _, p := range played {
			if !j.isWorse(p, i) || len(r.examples) == examples {
				continue
			}
			if r.examples, err = j.addExample(r.examples, p, i); err != nil {
				return nil, err
			}
		}
		if r.isSumWorse && len(r.examples) == 0 { // no single story is beyond its slack
			r.examples = []pair{slices.MaxFunc(played, func(a, b pair) int {
				return cmp.Compare(j.excess(a, i), j.excess(b, i))
			})}
		}
		slices.SortStableFunc(r.examples, bySize)
		rows = append(rows, r)
	}
	for _, e := range j.exceptions {
		i := slices.IndexFunc(rows, func(r row) bool { return r.name == e.score })
		if i < 0 {
			return nil, fmt.Errorf("the exception %q names the unknown score %q: want a row of the table", e.entry, e.score)
		}
		rows[i].hasException = true
	}
	return rows, nil
}

func (j *judge) sum(played []pair, score int) row {
	r := row{name: played[0].old.Scores[score].Name, index: score}
	var excess, squares float64
	for _, p := range played {
		r.old += p.old.Scores[score].Value
		r.new += p.new.Scores[score].Value
		e := j.excess(p, score)
		excess, squares = excess+e, squares+e*e
		if j.isWorse(p, score) {
			r.worse++
		} else if isBetter(p, score) {
			r.better++
		}
	}
	r.isSumWorse = excess > sumSlack*r.old && excess > standardErrors*math.Sqrt(squares)
	return r
}

// addExample adds the shrunk story of p, if further variations confirm that it is worse.
func (j *judge) addExample(examples []pair, p pair, score int) ([]pair, error) {
	if ok, err := j.confirm(p.story, score, confirmations); !ok {
		return examples, err
	}
	fmt.Fprintf(os.Stderr, "regressions: shrinking story %v, which has more %s\n", p.story, p.old.Scores[score].Name)
	small := p.story
	for i := range p.new.Parts {
		if slices.Contains(small.Without, i) {
			continue
		}
		smaller := story{small.Seed, append(slices.Clone(small.Without), i)}
		if ok, err := j.confirm(smaller, score, shrinkConfirmations); err != nil {
			return nil, err
		} else if ok {
			small = smaller
		}
	}
	ok, err := j.confirm(small, score, confirmations)
	if ok {
		p, err = j.play(small, 0)
	}
	return append(examples, p), err
}

// confirm plays variations of a story until it has been worse in so many. It gives up if the story
// is better in one, or has been worse in less than a third.
func (j *judge) confirm(s story, score, times int) (bool, error) {
	for variation, worse := 0, 0; worse < times; variation++ {
		p, err := j.play(s, variation)
		if err != nil || isBetter(p, score) {
			return false, err
		}
		if j.isWorse(p, score) {
			worse++
		} else if 3*worse <= variation {
			return false, nil
		}
	}
	return true, nil
}
