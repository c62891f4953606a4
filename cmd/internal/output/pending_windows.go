package output

import (
	"io"
	"os"
)

// copyPending copies the rest of a pipe. No process of the command is left that could keep it open.
func copyPending(to io.Writer, pipe *os.File) { _, _ = io.Copy(to, pipe) }
