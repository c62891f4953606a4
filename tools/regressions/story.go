package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// story is a drawn story without some of its parts. Its text is the seed and their indexes: 17-0-3.
type story struct {
	Seed    uint64
	Without []int
}

func (s story) String() string {
	text := strconv.FormatUint(s.Seed, 10)
	for _, i := range s.Without {
		text += "-" + strconv.Itoa(i)
	}
	return text
}

func parseStory(text string) (s story, _ error) {
	for i, field := range strings.Split(text, "-") {
		n, err := strconv.ParseUint(field, 10, 64)
		if err != nil {
			return s, fmt.Errorf("invalid story %q: want one like 17 or 17-0-3", text)
		}
		if i == 0 {
			s.Seed = n
		} else {
			s.Without = append(s.Without, int(n))
		}
	}
	return s, nil
}

// pair has the results of one story on both commits.
type pair struct {
	story
	old, new result
}

func (p pair) isComplete() bool { return len(p.old.Scores) > 0 && len(p.new.Scores) > 0 }

// parts describes the parts that were played.
func (p pair) parts() (parts []string) {
	for i, part := range p.new.Parts {
		if !slices.Contains(p.Without, i) {
			parts = append(parts, part)
		}
	}
	return parts
}

func bySize(a, b pair) int { return len(a.parts()) - len(b.parts()) }
