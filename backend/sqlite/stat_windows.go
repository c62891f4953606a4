package sqlite

import (
	"os"

	"golang.org/x/sys/windows"
)

// statFile returns a description for [os.SameFile]. After [os.Stat], that function would open the path
// later and without sharing, which Wine refuses for a mapped file. On Windows, closing a handle does
// not release the locks of other handles.
func statFile(path string) (os.FileInfo, error) {
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return nil, err
	}
	const shareAll = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE
	handle, err := windows.CreateFile(name, 0, shareAll, nil, windows.OPEN_EXISTING, windows.FILE_FLAG_BACKUP_SEMANTICS, 0)
	if err != nil {
		return nil, &os.PathError{Op: "stat", Path: path, Err: err}
	}
	file := os.NewFile(uintptr(handle), path)
	defer file.Close()
	return file.Stat()
}
