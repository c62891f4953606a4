package passwordfile

import (
	"fmt"
	"io"
	"os"
	"strings"
)

// maxPassword is the largest size of a file with a password, in bytes.
const maxPassword = 64 << 10

// read returns the only line of a file. Spaces and quotes belong to the password. Errors do
// not show the content.
func read(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	content, err := io.ReadAll(io.LimitReader(file, maxPassword+1))
	password := strings.TrimRight(strings.TrimPrefix(string(content), "\ufeff"), "\r\n")
	switch {
	case err != nil:
		return "", err
	case len(content) > maxPassword:
		return "", fmt.Errorf("%q has more than %d bytes; want only the password", path, maxPassword)
	case password == "":
		return "", fmt.Errorf("%q is empty", path)
	case strings.ContainsAny(password, "\r\n\x00"):
		return "", fmt.Errorf("%q is not one line of text; want only the password", path)
	}
	return password, nil
}
