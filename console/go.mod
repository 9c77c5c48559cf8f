// The console has no Go code. This file keeps the directory, and the Go files of npm packages, out
// of "./..." and out of kmsd's module zip.
module github.com/kmsd/kmsd/console

go 1.27.0
