package command

import (
	"io"
	"log"
	"log/slog"
	"os"

	"github.com/simba-go/simba/cmd/internal/output"
	"github.com/spf13/cobra"
)

// logQueues keep a blocked reader from stopping a simba that holds leases.
type logQueues struct{ stdout, stderr *output.Queue }

// runsPrograms reports whether a command runs CMD or the jobs of a crontab.
func runsPrograms(cmd *cobra.Command) bool {
	isCheck, _ := cmd.Flags().GetBool("check") // false if the command has no such flag
	return takesCommand(cmd) || cmd.Name() == "cron" && !isCheck
}

// queueLogs keeps a blocked reader from holding up the loggers that are created from now on. The
// process must call flushLogs before it exits.
func (g *globalFlags) queueLogs() {
	var logger *slog.Logger
	lost := func(lines int) {
		logger.Error("simba: lines of the log were dropped, because its reader was blocked", "lines", lines)
	}
	g.queues = &logQueues{output.NewQueue(os.Stdout, lost), output.NewQueue(os.Stderr, lost)}
	g.logFormat.to = g.queues.stderr
	logger = g.logger()
	log.SetOutput(withPriorities(g.queues.stderr)) // the stores log there
}

// programStreams returns the streams for the output of programs that simba passes on.
func (g *globalFlags) programStreams() (stdout, stderr io.Writer) {
	if g.queues == nil {
		return os.Stdout, os.Stderr
	}
	return g.queues.stdout.Paced(), g.queues.stderr.Paced()
}

// flushLogs waits until the queued lines are written, or their reader is blocked.
func (g *globalFlags) flushLogs() {
	if g.queues != nil {
		g.queues.stdout.Finish()
		g.queues.stderr.Finish()
	}
}
