package vfs

import (
	"io/fs"
	"os"
)

// othersBits are the permissions of users outside a file's group. The group keeps its own, because container platforms
// grant access to a volume by group.
const othersBits fs.FileMode = 0o007

// MkdirPrivate is MkdirAllDurable for a folder that holds secrets. Only missing parents are open to other users.
func MkdirPrivate(fsys FS, name string) error {
	if err := MkdirAllDurable(fsys, dirOf(name), 0o755); err != nil {
		return err
	}
	return MkdirAllDurable(fsys, name, 0o755&^othersBits)
}

// MakePrivate closes an existing file or folder to other users. It does nothing on a file system without permissions.
func MakePrivate(fsys FS, name string) error {
	info, err := fsys.Stat(name)
	if err != nil || info.Mode()&othersBits == 0 {
		return err
	}
	return Chmod(fsys, name, info.Mode()&^othersBits)
}

// Chmod sets the permissions of a file or folder. It does nothing on a file system without permissions.
func Chmod(fsys FS, name string, mode fs.FileMode) error {
	changer, ok := fsys.(interface {
		Chmod(name string, mode fs.FileMode) error
	})
	if !ok {
		return nil
	}
	return changer.Chmod(name, mode)
}

// Chmod sets the permissions of a file or folder.
func (OS) Chmod(name string, mode fs.FileMode) error { return os.Chmod(name, mode) }

// WritePrivateAtomic is WriteFileAtomic for a file that holds secrets. It is never open to other users.
func WritePrivateAtomic(fsys FS, name string, data []byte) error {
	f, err := fsys.Open(TempName(name), os.O_CREATE|os.O_WRONLY, 0o644&^othersBits)
	if err != nil {
		return err
	}
	if err := f.Close(); err != nil {
		return err
	}
	return WriteFileAtomic(fsys, name, data) // it reuses that file, with its permissions
}
