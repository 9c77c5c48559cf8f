package store

import (
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/kmsd/kmsd/internal/sys/durable"
)

// open opens a file for reading and decompresses it if necessary, even if it was compressed after
// it was listed.
func (f logFile) open(dir string) (io.ReadCloser, error) {
	in, err := f.openStored(dir)
	if err != nil {
		return nil, err
	}
	return f.decompress(in)
}

// openStored opens the file as it is on disk, and notes if it has been compressed meanwhile.
func (f *logFile) openStored(dir string) (*os.File, error) {
	in, err := os.Open(filepath.Join(dir, f.name))
	if errors.Is(err, fs.ErrNotExist) && !f.compressed {
		f.compressed = true
		in, err = os.Open(filepath.Join(dir, f.name+gzipSuffix))
	}
	return in, err
}

// decompress returns the lines of in, and takes ownership of it.
func (f logFile) decompress(in *os.File) (io.ReadCloser, error) {
	if f.blocks {
		return &blockFile{file: in}, nil
	}
	if !f.compressed {
		return in, nil
	}
	text, err := gzip.NewReader(in)
	if err != nil {
		return nil, errors.Join(err, in.Close())
	}
	return &gzipFile{text, in}, nil
}

// gzipFile reads the contents of a compressed file.
type gzipFile struct {
	*gzip.Reader
	file *os.File
}

func (u *gzipFile) Close() error { return errors.Join(u.Reader.Close(), u.file.Close()) }

// isDamage reports whether a read failed because a compressed file is corrupt. All other read
// errors come from the file system.
func isDamage(err error) bool {
	_, fromFileSystem := errors.AsType[*fs.PathError](err)
	return err != nil && !fromFileSystem
}

// compress replaces a closed file with its compressed form. The original remains the valid file
// until the compressed one has been synced, read back and compared.
func (l *Log) compress(f logFile) error {
	path := filepath.Join(l.cfg.Dir, f.name)
	in, err := os.Open(path)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := durable.Create(path + gzipSuffix)
	if err != nil {
		return err
	}
	defer out.Abort()
	written, compressor := sha256.New(), &memberWriter{out: out}
	if err := l.copySlowly(io.MultiWriter(written, compressor), in); err != nil {
		return err
	}
	if err := errors.Join(compressor.Close(), out.Commit()); err != nil {
		return err
	}
	f.name, f.compressed = f.name+gzipSuffix, true
	again, err := f.open(l.cfg.Dir)
	if err != nil {
		return err
	}
	defer again.Close()
	read := sha256.New()
	if err := l.copySlowly(read, again); err != nil {
		return err
	}
	if [sha256.Size]byte(read.Sum(nil)) != [sha256.Size]byte(written.Sum(nil)) {
		return errCorruptGzip
	}
	return durable.Remove(path)
}

const (
	// slowPart is how many bytes copySlowly copies between pauses, and slowRest is the ratio of
	// pause to work, which limits it to a quarter of one CPU.
	slowPart = 256 << 10
	slowRest = 3
)

// copySlowly copies all of src, pausing to limit its CPU use. It returns ErrClosed if the log is
// closed in the meantime.
func (l *Log) copySlowly(dst io.Writer, src io.Reader) error {
	for {
		began := time.Now()
		_, err := io.CopyN(dst, src, slowPart)
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if !l.sleep(slowRest * time.Since(began)) {
			return ErrClosed
		}
	}
}

// sleep waits for d and reports whether the log is still open.
func (l *Log) sleep(d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-l.closing:
		return false
	}
}
