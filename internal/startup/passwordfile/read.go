package passwordfile

import (
	"fmt"
	"os"
	"strings"

	"github.com/simba-go/simba/internal/textfile"
)

// maxPassword is the largest size of a file with a password, in bytes.
const maxPassword = 64 << 10

// read returns the first line of a file, which only blank lines may follow. Spaces and quotes
// belong to the password. Errors do not show the content.
func read(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	content, err := textfile.ReadStart(file, maxPassword+1)
	password, rest := string(content), ""
	if end := strings.IndexAny(password, "\r\n"); end >= 0 {
		password, rest = password[:end], strings.TrimSpace(password[end:])
	}
	switch {
	case err != nil:
		return "", err
	case len(content) > maxPassword:
		return "", fmt.Errorf("%q has more than %d bytes; want only the password", path, maxPassword)
	case password == "" && rest == "":
		return "", fmt.Errorf("%q is empty", path)
	case rest != "" || strings.Contains(password, "\x00"):
		return "", fmt.Errorf("%q is not one line of text; want only the password", path)
	}
	return password, nil
}
