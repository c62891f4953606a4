// Command regressions plays the same drawn stories on two commits, and fails if a score has become
// worse. Run it in the root of the repository. The stories and the scores are in test/week, and
// .github/CONTRIBUTING.md says how to read the output.
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"
)

var errWorse = errors.New("a score has become worse: repair that, or add an exception to tools/regressions/exceptions.go")

type options struct {
	old, new      string // commits; new is empty for the working tree
	from, stories uint64
	story         string
	examples      int
}

func main() {
	var o options
	flag.StringVar(&o.old, "old", "", "the `commit` that is the judge (default: the last release)")
	flag.StringVar(&o.new, "new", "", "the `commit` to compare with it (default: the working tree)")
	flag.Uint64Var(&o.from, "from", 0, "the first seed")
	flag.Uint64Var(&o.stories, "stories", 600, "the number of stories")
	flag.StringVar(&o.story, "story", "", "play only this `story`, and print its logs")
	flag.IntVar(&o.examples, "examples", 1, "the most stories to shrink and print for each score")
	flag.Parse()
	if err := o.run(os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "regressions:", err)
		os.Exit(1)
	}
}

func (o options) run(out io.Writer) error {
	stories, err := o.chooseStories()
	if err != nil {
		return err
	}
	release, errRelease := os.ReadFile(".ci/releases")
	changelog, errChangelog := os.ReadFile("CHANGELOG.md")
	if err := cmp.Or(errRelease, errChangelog, checkExceptions(exceptions, string(changelog))); err != nil {
		return err
	}
	temp, err := newFolder()
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)

	oldCommit := cmp.Or(o.old, strings.TrimSpace(string(release)))
	fmt.Fprintf(os.Stderr, "regressions: building %s and %s\n", oldCommit, describe(o.new))
	var players [2]*player
	var builds errgroup.Group
	for i, commit := range []string{oldCommit, o.new} {
		builds.Go(func() (err error) {
			players[i], err = startPlayer(commit, filepath.Join(temp, strconv.Itoa(i)))
			return err
		})
	}
	err = builds.Wait()
	defer players[0].stop()
	defer players[1].stop()
	if err != nil {
		return err
	}
	return o.compare(out, newJudge(players[0].play, players[1].play, exceptions), stories)
}

// newFolder creates a folder that no other run uses. Unlike a random name, its path usually stays the
// same, so the build cache has the old commit.
func newFolder() (string, error) {
	parent, err := filepath.Abs(".tmp")
	if err = cmp.Or(err, os.MkdirAll(parent, 0o777)); err != nil {
		return "", err
	}
	for n := 0; ; n++ {
		dir := filepath.Join(parent, "regressions-"+strconv.Itoa(n))
		if err := os.Mkdir(dir, 0o777); !errors.Is(err, os.ErrExist) {
			return dir, err
		}
	}
}

func (o options) chooseStories() (stories []story, _ error) {
	if flag.NArg() > 0 || o.stories == 0 || o.examples < 1 {
		return nil, errors.New("want only flags, and at least one story and one example; see -help")
	}
	if o.story != "" {
		s, err := parseStory(o.story)
		return []story{s}, err
	}
	for i := range o.stories {
		stories = append(stories, story{Seed: o.from + i})
	}
	return stories, nil
}

// compare plays the stories and prints the report. It returns errWorse if a score is worse.
func (o options) compare(out io.Writer, j *judge, stories []story) error {
	var played []pair
	for i, s := range stories {
		p, err := j.play(s, 0)
		if err != nil {
			return err
		}
		if p.isComplete() {
			played = append(played, p)
		}
		if (i+1)%200 == 0 {
			fmt.Fprintf(os.Stderr, "regressions: %d of %d stories\n", i+1, len(stories))
		}
	}
	if len(played) == 0 {
		return errors.New("no story was played on both commits")
	}
	rows, err := j.judgeScores(played, o.examples)
	if err != nil {
		return err
	}
	if o.story != "" {
		if err := printLogs(out, j, stories[0]); err != nil {
			return err
		}
	}
	fmt.Fprintf(out, "%d stories; %d more need a feature that one commit lacks\n", len(played), len(stories)-len(played))
	return o.report(out, rows)
}
