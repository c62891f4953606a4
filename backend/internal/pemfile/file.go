package pemfile

import (
	"encoding/pem"
	"fmt"
	"regexp"

	"github.com/simba-go/simba/internal/textfile"
)

// maxSize is far above the size of a system's bundle of CAs.
const maxSize = 16 << 20

var (
	// indentation matches what precedes a line that was copied out of YAML, or a joined file with a byte
	// order mark. joint matches a block that begins in the last line of the one before.
	indentation = regexp.MustCompile(`(?m)^[\t\p{Zs}\x{feff}]+`)
	joint       = regexp.MustCompile(`-----[\t\p{Zs}\x{feff}]*-----BEGIN`)

	// beginLine and endLine match the limits of a block, even of a damaged one, but not in a comment.
	beginLine = regexp.MustCompile(`(?m)^[^#\n]*\p{Pd} ?BEGIN [A-Z]`)
	endLine   = regexp.MustCompile(`(?m)^[^#\n]*\p{Pd} ?END [A-Z]`)
	// misreadDashes matches the dashes of a block in UTF-16 after one in UTF-8, or the reverse.
	misreadDashes = regexp.MustCompile(`-\x00-\x00|[\x{2d2d}\x{2d00}]{2}`)
)

// File is a file that was read.
type File struct {
	Path string // as the user has given it
	Text []byte // in UTF-8, without indentation, and with each block on its own lines
}

// Read reads a file, which may be indented, or joined from several.
func Read(path string) (File, error) {
	text, err := textfile.Read(path, maxSize)
	if err != nil {
		return File{}, err
	}
	text = joint.ReplaceAll(text, []byte("-----\n-----BEGIN"))
	return File{path, indentation.ReplaceAll(text, nil)}, nil
}

type block struct {
	*pem.Block
	number int // from 1
}

// blocks returns all blocks of the file, or an error if one is damaged.
func (f File) blocks() ([]block, error) {
	if misreadDashes.Match(f.Text) {
		return nil, fmt.Errorf("%s has PEM blocks in UTF-16 without a byte order mark, or in several encodings; save them as UTF-8", f.Path)
	}
	var blocks []block
	start := 0
	for _, limit := range append(beginLine.FindAllIndex(f.Text, -1), []int{len(f.Text)}) {
		part := f.Text[start:limit[0]] // has at most one block, at its start
		start = limit[0]
		ends := len(endLine.FindAllIndex(part, 2))
		if !beginLine.Match(part) && ends == 0 { // a comment before the first block
			continue
		}
		b, _ := pem.Decode(part)
		if b != nil {
			blocks = append(blocks, block{b, len(blocks) + 1})
		}
		if b == nil || ends != 1 {
			return nil, fmt.Errorf("%s: PEM block %d is damaged: want a line -----BEGIN TYPE-----, lines of Base64, "+
				"and a line -----END TYPE-----", f.Path, len(blocks)+1)
		}
	}
	return blocks, nil
}
