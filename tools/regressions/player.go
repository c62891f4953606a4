package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba/tools/internal/repo"
)

// storyPackage has the stories. Both commits get that of the working tree.
const storyPackage = "test/week"

// request and result are the lines of JSON that TestPlay in storyPackage receives and sends.
type request struct {
	story
	Variation int
	WantsLog  bool
}

type result struct {
	Parts  []string // of the whole story
	Scores []score  // none if the commit lacks a feature of the story
	Log    []string
}

type score struct {
	Name         string
	Value, Slack float64
}

// player is a process that plays stories on one commit.
type player struct {
	commit string
	cmd    *exec.Cmd
	in     io.WriteCloser
	out    *bufio.Reader
}

func describe(commit string) string { return cmp.Or(commit, "the working tree") }

// startPlayer builds the stories in dir, with a commit or with the working tree if that is empty.
func startPlayer(commit, dir string) (_ *player, err error) {
	source, tags := ".", ""
	if commit != "" {
		source = filepath.Join(dir, "source")
		defer os.RemoveAll(source)
		if tags, err = extract(commit, source); err != nil {
			return nil, err
		}
	}
	program := filepath.Join(dir, "player.exe")
	if _, err := repo.Run(source, nil, "go", "test", "-c", "-vet=off", "-tags", tags, "-o", program, "./"+storyPackage); err != nil {
		return nil, fmt.Errorf("%w%s must build on %s; see its api_test.go", err, storyPackage, describe(commit))
	}
	p := &player{commit: commit, cmd: exec.Command(program, "-test.run=^TestPlay$", "-serve-stories")}
	p.cmd.Stderr = os.Stderr
	if p.in, err = p.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	p.out = bufio.NewReader(out)
	return p, p.cmd.Start()
}

var beforeTag = regexp.MustCompile(`\bbefore_([0-9a-f]{8})\b`)

// extract writes a commit to dest, with the stories of the working tree. It returns the build tags
// before_COMMIT of the stories whose COMMIT is missing there.
func extract(commit, dest string) (string, error) {
	ancestors, err := repo.Run(".", nil, "git", "rev-list", commit, "--")
	if err != nil {
		return "", fmt.Errorf("%wwant a commit of this clone; in a shallow one, run git fetch --unshallow", err)
	}
	stories := filepath.Join(dest, storyPackage)
	err = cmp.Or(repo.Extract(".", commit, dest), os.RemoveAll(stories), os.CopyFS(stories, os.DirFS(storyPackage)))
	if err != nil {
		return "", err
	}
	constraints, err := repo.Run(".", nil, "git", "grep", "-h", "--untracked", "^//go:build", "--", storyPackage)
	var tags []string
	for _, tag := range beforeTag.FindAllStringSubmatch(constraints, -1) {
		if !strings.Contains("\n"+ancestors, "\n"+tag[1]) && !slices.Contains(tags, tag[0]) {
			tags = append(tags, tag[0])
		}
	}
	return strings.Join(tags, ","), err
}

func (p *player) play(r request) (res result, _ error) {
	const limit = 2 * time.Minute // a story takes less than a second, unless the code spins
	watchdog := time.AfterFunc(limit, func() { p.cmd.Process.Kill() })
	errSend := json.NewEncoder(p.in).Encode(r)
	line, errReceive := p.out.ReadBytes('\n')
	if !watchdog.Stop() {
		return res, fmt.Errorf("story %v has not ended within %v on %s", r.story, limit, describe(p.commit))
	}
	if cmp.Or(errSend, errReceive, json.Unmarshal(line, &res)) != nil {
		p.in.Close()
		rest, _ := io.ReadAll(p.out) // the test's own report
		return res, fmt.Errorf("story %v has failed on %s:\n%s%s", r.story, describe(p.commit), line, rest)
	}
	return res, nil
}

// stop ends the process, if there is one.
func (p *player) stop() {
	if p != nil {
		p.in.Close()
		p.cmd.Wait() // play has reported each failure
	}
}
