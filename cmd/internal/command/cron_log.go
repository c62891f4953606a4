package command

import (
	"io"
	"log"
	"log/slog"
	"os"

	"github.com/simba-go/simba/cmd/internal/output"
	"github.com/simba-go/simba/internal/notice"
)

// cronLogger returns a log for the runs of jobs, whose default level is info.
func (g *globalFlags) cronLogger(to io.Writer) *slog.Logger {
	format := logFormat{json: g.logFormat.json, to: to}
	if g.flags.Changed("log-level") {
		return slog.New(notice.WithWarnings(format.handler(g.logLevel)))
	}
	return slog.New(format.handler(slog.LevelInfo))
}

// queueLogs keeps a blocked reader from holding up the loggers that are created from now on. It
// returns the streams for the output of jobs. The caller must call flush before the process exits.
func (g *globalFlags) queueLogs() (stdout, stderr io.Writer, flush func()) {
	var logger *slog.Logger
	lost := func(lines int) {
		logger.Error("simba: lines of the log were dropped, because its reader was blocked", "lines", lines)
	}
	outQueue := output.NewQueue(os.Stdout, lost)
	errQueue := output.NewQueue(os.Stderr, lost)
	g.logFormat.to = errQueue
	logger = g.logger()
	if g.logFormat.json { // the stores use the default logger
		slog.SetDefault(logger)
	} else {
		log.SetOutput(withPriorities(errQueue))
	}
	return outQueue.Paced(), errQueue.Paced(), func() {
		outQueue.Finish()
		errQueue.Finish()
	}
}
