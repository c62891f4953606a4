// Package demo shows the owners of the example's partitions, and runs and draws a rolling deployment.
package demo

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/group"
)

const (
	// Partitions is the number of partitions of the group.
	Partitions = 24
	// PathVariable is the environment variable with the path of the leases.
	PathVariable = "SIMBA_EXAMPLE_SHARE"
)

// Watch prints the owners after each change, until done is closed.
func Watch(client *simba.Client, out io.Writer, done <-chan struct{}) error {
	t := table{client: client, out: out}
	for {
		select {
		case <-done:
			return nil
		case <-time.After(50 * time.Millisecond):
			if err := t.update(); err != nil {
				return err
			}
		}
	}
}

// table shows the owners of the partitions.
type table struct {
	client *simba.Client
	out    io.Writer
	rows   []row
}

// row has the owners of the partitions from one change to the next.
type row struct {
	at     time.Time
	owners string // a letter for each partition, or a dot if it is free
}

// update adds a row if the owners have changed.
func (t *table) update() error {
	var names []string
	for p := range Partitions {
		names = append(names, group.PartitionName("example", p))
	}
	holders, err := t.client.Holders(context.Background(), names...)
	if err != nil {
		return err
	}
	var owners strings.Builder
	for _, h := range holders {
		owners.WriteString((h.Label + ".")[:1])
	}
	if len(t.rows) > 0 && t.last().owners == owners.String() {
		return nil
	}
	t.rows = append(t.rows, row{time.Now(), owners.String()})
	_, err = fmt.Fprintf(t.out, "%5.1fs  %s\n", t.last().at.Sub(t.rows[0].at).Seconds(), owners.String())
	return err
}

func (t *table) last() row { return t.rows[len(t.rows)-1] }
