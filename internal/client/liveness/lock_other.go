//go:build !linux

package liveness

import (
	"errors"
	"fmt"
	"os"
)

var errOnlyLinux = fmt.Errorf("it needs Linux: %w", errors.ErrUnsupported)

func identify(*os.File) (string, error) { return "", errOnlyLinux }
func lockExclusive(*os.File) error      { return errOnlyLinux }
func tryLockShared(*os.File) bool       { return false }
func openOwn(string) (*os.File, error)  { return nil, errOnlyLinux }
