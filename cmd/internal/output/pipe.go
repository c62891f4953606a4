package output

import (
	"context"
	"errors"
	"io"
	"os"
	"time"
)

// A Pipe copies the output of a command to writers.
type Pipe struct {
	// File is the end to which the command writes.
	File *os.File

	reader *os.File
	copied chan struct{} // closed when all that was written before Close has been copied
}

// NewPipe starts to copy to each of the writers. One that fails disturbs neither the command nor the
// others. The caller must call Close.
func NewPipe(to ...io.Writer) (*Pipe, error) {
	reader, file, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	p := &Pipe{File: file, reader: reader, copied: make(chan struct{})}
	go p.copy(eachWriter(to))
	return p, nil
}

// Reader returns the end from which the pipe copies. The caller must neither read nor close it.
func (p *Pipe) Reader() *os.File { return p.reader }

// Close waits until the output so far has been copied, or ctx is done. Call it when the command has
// ended. If a daemon still has the pipe, the copying continues for as long as this process lives.
func (p *Pipe) Close(ctx context.Context) {
	p.File.Close()
	_ = p.reader.SetReadDeadline(time.Unix(1, 0)) // fails on Windows, where no daemon survives
	select {
	case <-p.copied:
	case <-ctx.Done():
	}
}

func (p *Pipe) copy(to io.Writer) {
	defer p.reader.Close()
	// A crontab may have thousands of pipes, and the WriteTo of a file would take 32 KiB for each.
	from, buffer := struct{ io.Reader }{p.reader}, make([]byte, 4<<10)
	if _, err := io.CopyBuffer(to, from, buffer); !errors.Is(err, os.ErrDeadlineExceeded) {
		close(p.copied)
		return
	}
	_ = p.reader.SetReadDeadline(time.Time{})
	copyPending(to, p.reader)
	close(p.copied)
	_, _ = io.CopyBuffer(to, from, buffer)
}

// eachWriter is like [io.MultiWriter], but ignores errors.
type eachWriter []io.Writer

// Write implements [io.Writer].
func (writers eachWriter) Write(p []byte) (int, error) {
	for _, w := range writers {
		_, _ = w.Write(p)
	}
	return len(p), nil
}
