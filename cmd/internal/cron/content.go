package cron

import (
	"fmt"
	"os"

	"github.com/simba-go/simba/cmd/internal/crontab"
	"github.com/simba-go/simba/internal/textfile"
)

// Content is the text of a file at one time, and who could write it then.
type Content struct {
	file    *File
	text    []byte
	writers writers
}

// Read returns the content of the file. Of one that is too large, it reads one byte too many.
func (f *File) Read() (Content, error) {
	file, err := os.Open(f.Path)
	if err != nil {
		return Content{}, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return Content{}, err
	}
	if info.IsDir() {
		return Content{}, fmt.Errorf("%s is a folder; want one file; start one simba cron for each file, each with a different --name", f.Path)
	}
	c := Content{file: f, writers: writersOf(f.Path, info, isMountedReadOnly)}
	c.text, err = textfile.ReadStart(file, crontab.MaxSize+1)
	return c, err
}

// Load is like [File.Load], and also checks the owner and mode.
func (c Content) Load() *Table {
	t := c.file.Load(c.text)
	t.checkWriters(c.writers, t.Refuse)
	return t
}

// Check is like [File.Check]. It only warns of the owner and mode, because the file may be a copy.
func (c Content) Check() *Table {
	t := c.file.Check(c.text)
	t.checkWriters(c.writers, t.warnOfRefusal)
	return t
}

// content returns what the table was loaded from.
func (t *Table) content() Content { return Content{t.file, t.text, t.writers} }
