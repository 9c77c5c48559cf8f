// Package durable provides the file operations that must survive a process crash, a kernel crash or
// a power loss: replacing and creating files, creating and renaming directories, and locking a data
// directory against a second process.
//
// Every function returns nil only after it has fsynced the data and its directory entry. After an
// error or a crash, a path holds either its complete old content or its complete new content. At
// most a temporary file is left, which RemoveTemporary deletes. A failed fsync is never retried on
// the same file, because the kernel may have dropped the pages and would report success. The one
// exception is a temporary directory from Scratch, in which nothing is synced.
//
// Files are created with mode 0600, and directories with 0700. The package trusts the directories
// that it is given: anyone who can write to them can replace their contents. ReadPrivate rejects
// files that other users could have read or written.
//
// On Windows, which runs no node, files inherit their folder's rights, and directories are not synced.
package durable

// The permissions of everything that the package makes.
const (
	FileMode = 0o600
	DirMode  = 0o700
)
