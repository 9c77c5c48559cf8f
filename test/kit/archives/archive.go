package archives

import (
	"archive/tar"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// pack writes a compressed archive of files and directories below dir. It skips special files, such
// as a node's socket.
func pack(archive, dir string, paths []string) (err error) {
	file, err := os.Create(archive)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	compressed, err := gzip.NewWriterLevel(file, gzip.BestCompression)
	if err != nil {
		return err
	}
	out := tar.NewWriter(compressed)
	for _, path := range paths {
		err := filepath.WalkDir(filepath.Join(dir, path), func(name string, entry fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			return add(out, dir, name, entry)
		})
		if err != nil {
			return err
		}
	}
	return errors.Join(out.Close(), compressed.Close())
}

func add(out *tar.Writer, dir, name string, entry fs.DirEntry) error {
	info, err := entry.Info()
	if err != nil || !info.Mode().IsRegular() && !info.IsDir() {
		return err
	}
	inside, err := filepath.Rel(dir, name)
	if err != nil {
		return err
	}
	header := &tar.Header{Typeflag: tar.TypeDir, Name: filepath.ToSlash(inside), Mode: int64(info.Mode().Perm()), ModTime: info.ModTime()}
	if info.IsDir() {
		return out.WriteHeader(header)
	}
	header.Typeflag, header.Size = tar.TypeReg, info.Size()
	if err := out.WriteHeader(header); err != nil {
		return err
	}
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	_, err = io.Copy(out, file)
	return err
}

// decodeFirst decodes the first file of an archive, which is JSON.
func decodeFirst(archive io.Reader, into any) error {
	compressed, err := gzip.NewReader(archive)
	if err != nil {
		return err
	}
	in := tar.NewReader(compressed)
	if _, err := in.Next(); err != nil {
		return err
	}
	return json.NewDecoder(in).Decode(into)
}

// unpack writes the files of an archive below dir, where nothing else is.
func unpack(archive io.Reader, dir string) error {
	compressed, err := gzip.NewReader(archive)
	if err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	in := tar.NewReader(compressed)
	for {
		header, err := in.Next()
		if err == io.EOF {
			return nil
		}
		if err == nil {
			err = extract(root, header, in)
		}
		if err != nil {
			return fmt.Errorf("unpacking: %w", err)
		}
	}
}

func extract(root *os.Root, header *tar.Header, in io.Reader) error {
	mode := fs.FileMode(header.Mode) & fs.ModePerm
	if header.Typeflag == tar.TypeDir {
		return root.MkdirAll(header.Name, mode)
	}
	if err := root.MkdirAll(filepath.Dir(header.Name), 0o700); err != nil {
		return err
	}
	file, err := root.OpenFile(header.Name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, mode)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, in)
	return errors.Join(err, file.Close())
}
