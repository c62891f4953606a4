package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/simba-go/simba"
)

// deployment replaces the members of a group one by one.
type deployment struct {
	table
	path    string
	members map[string]*exec.Cmd // by letter
	left    []*exec.Cmd
	steps   []step
}

type step struct {
	at   time.Time
	what string
}

// Deploy runs a deployment, and draws it if svg is not empty. open opens the client that watches it.
func Deploy(out io.Writer, svg string, open func(ctx context.Context, label, path string) (*simba.Client, func() error, error)) (err error) {
	dir, err := os.MkdirTemp("", "simba-share-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	d := &deployment{path: filepath.Join(dir, "leases.db"), members: make(map[string]*exec.Cmd)}
	client, closeClient, err := open(context.Background(), "observer", d.path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, closeClient()) }()
	d.table = table{client: client, out: out}
	fmt.Fprintf(out, "A rolling deployment. Each column is one of %d partitions, and shows the process that owns it, or a dot.\n\n", Partitions)
	defer d.killAll()
	if err := d.run(); err != nil {
		return err
	}
	fmt.Fprintf(out, "All three processes were replaced. That needs %d moves of partitions, and there were %d.\n", Partitions, d.moves())
	if svg != "" {
		return os.WriteFile(svg, []byte(d.figure()), 0o644)
	}
	return nil
}

func (d *deployment) run() error {
	d.begin("a, b and c start")
	if err := errors.Join(d.start("a"), d.start("b"), d.start("c"), d.balance()); err != nil {
		return err
	}
	for _, old := range []string{"a", "b", "c"} {
		replacement := strings.ToUpper(old)
		d.begin(replacement + " replaces " + old)
		if err := errors.Join(d.start(replacement), d.stop(old), d.balance()); err != nil {
			return err
		}
	}
	for _, cmd := range d.left {
		if err := cmd.Wait(); err != nil {
			return err
		}
	}
	return nil
}

func (d *deployment) begin(what string) {
	d.steps = append(d.steps, step{time.Now(), what})
	fmt.Fprintln(d.out, what)
}

// start starts a process.
func (d *deployment) start(letter string) error {
	cmd := exec.Command(os.Args[0], letter)
	cmd.Env = append(os.Environ(), PathVariable+"="+d.path)
	cmd.Stderr = os.Stderr
	d.members[letter] = cmd
	return cmd.Start()
}

// stop tells a process to leave.
func (d *deployment) stop(letter string) error {
	cmd := d.members[letter]
	delete(d.members, letter)
	d.left = append(d.left, cmd)
	return cmd.Process.Signal(syscall.SIGTERM)
}

func (d *deployment) killAll() {
	for _, cmd := range d.members {
		if cmd.Process != nil {
			_ = cmd.Process.Kill() // fails if it has ended
			_ = cmd.Wait()
		}
	}
}

// balance waits until each member owns the same number of partitions.
func (d *deployment) balance() error {
	const limit = time.Minute
	for began := time.Now(); time.Since(began) < limit; time.Sleep(10 * time.Millisecond) {
		if err := d.update(); err != nil {
			return err
		}
		balanced := true
		for letter := range d.members {
			balanced = balanced && strings.Count(d.last().owners, letter) == Partitions/len(d.members)
		}
		if balanced {
			time.Sleep(time.Second / 2) // keeps the steps apart in the figure
			return nil
		}
	}
	return fmt.Errorf("after %v, the owners of the partitions are %s", limit, d.last().owners)
}

// moves counts how often a partition got another owner.
func (d *deployment) moves() (n int) {
	for p := range Partitions {
		owner := byte('.')
		for _, r := range d.rows {
			if next := r.owners[p]; next != '.' && next != owner {
				if owner != '.' {
					n++
				}
				owner = next
			}
		}
	}
	return n
}
