package console

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"path"
	"strconv"
	"strings"
	"sync"
	"time"
)

// contentTypes replaces package mime, whose answers depend on the host's files.
var contentTypes = map[string]string{
	".css":   "text/css; charset=utf-8",
	".html":  "text/html; charset=utf-8",
	".ico":   "image/x-icon",
	".js":    "text/javascript; charset=utf-8",
	".json":  "application/json",
	".png":   "image/png",
	".svg":   "image/svg+xml",
	".txt":   "text/plain; charset=utf-8",
	".woff2": "font/woff2",
}

// file is one file of the bundle. Each of its encodings is prepared on first use.
type file struct {
	name           string
	plain, gzipped func() (*content, error)
}

// content is a file in one encoding.
type content struct {
	data []byte
	etag string
}

// listFiles returns the files of a bundle by their paths. A file stored as NAME.gz is served as NAME.
func listFiles(bundle fs.FS) (map[string]*file, error) {
	files := map[string]*file{}
	err := fs.WalkDir(bundle, ".", func(stored string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			f := newFile(bundle, stored)
			files[f.name] = f
		}
		return err
	})
	return files, err
}

func newFile(bundle fs.FS, stored string) *file {
	load := func(convert func([]byte) ([]byte, error)) func() (*content, error) {
		return sync.OnceValues(func() (*content, error) { return readContent(bundle, stored, convert) })
	}
	if name, compressed := strings.CutSuffix(stored, ".gz"); compressed {
		return &file{name: name, plain: load(decompress), gzipped: load(nil)}
	}
	return &file{name: stored, plain: load(nil), gzipped: load(compress)}
}

// readContent reads a file, and converts it unless convert is nil.
func readContent(bundle fs.FS, stored string, convert func([]byte) ([]byte, error)) (*content, error) {
	data, err := fs.ReadFile(bundle, stored)
	if err == nil && convert != nil {
		data, err = convert(data)
	}
	sum := sha256.Sum256(data)
	return &content{data: data, etag: fmt.Sprintf(`"%x"`, sum[:16])}, err
}

func compress(data []byte) ([]byte, error) {
	var out bytes.Buffer
	w, _ := gzip.NewWriterLevel(&out, gzip.BestCompression) // the level is valid
	if _, err := w.Write(data); err != nil {
		return nil, err
	}
	err := w.Close()
	return out.Bytes(), err
}

func decompress(data []byte) ([]byte, error) {
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

func (f *file) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	load, gzipped := f.plain, acceptsGzip(r.Header)
	if gzipped {
		load = f.gzipped
	}
	c, err := load()
	if err != nil {
		http.Error(w, "This file of the console is damaged.", http.StatusInternalServerError)
		return
	}
	f.describe(w.Header(), c, gzipped)
	r.Header.Del("Range") // browsers need no ranges, and a list of them would cost memory
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(c.data))
}

// describe sets the headers of the content. The names in assets contain a hash of the file, so
// their contents never change.
func (f *file) describe(h http.Header, c *content, gzipped bool) {
	h.Del("Expires")
	h.Del("Pragma")
	h.Set("Cache-Control", "no-cache")
	if strings.HasPrefix(f.name, "assets/") {
		h.Set("Cache-Control", "public, max-age=31536000, immutable")
	}
	h.Set("Content-Type", cmp.Or(contentTypes[path.Ext(f.name)], "application/octet-stream"))
	h.Set("Etag", c.etag)
	h.Set("Vary", "Accept-Encoding")
	if gzipped {
		h.Set("Content-Encoding", "gzip")
	}
}

// acceptsGzip reports whether the client lists gzip with a weight above zero (RFC 9110 §12.5.3).
func acceptsGzip(h http.Header) bool {
	list := strings.ToLower(strings.Join(h.Values("Accept-Encoding"), ","))
	for element := range strings.SplitSeq(list, ",") {
		coding, weight, weighted := strings.Cut(element, ";")
		if strings.TrimSpace(coding) == "gzip" {
			q, _ := strconv.ParseFloat(strings.TrimPrefix(strings.TrimSpace(weight), "q="), 64)
			return !weighted || q > 0
		}
	}
	return false
}
