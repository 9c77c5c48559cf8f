package store

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/internal/sys/durable"
)

// A year's log has tens of thousands of files, and every Reader and every round of maintenance needs
// their names. So the process keeps a directory's listing until the directory changes.
const (
	// settleTime is how long after a change another one could get the same timestamps.
	settleTime = time.Second
	// maxListingAge bounds the time until a compressed file's size is read again. Truncating a file
	// does not change its directory.
	maxListingAge = time.Hour
	// maxListings bounds the cache. A node has one log and at most 100 copies.
	maxListings = 128
	// manyFiles is the number of files from which examining all of them takes noticeable time.
	manyFiles = 1000
)

// A listing is the content of a log's directory. It is shared, and must not be modified.
type listing struct {
	dir string
	// files are in chain order. If both a file and its compressed form exist, the uncompressed file is
	// listed, because a power failure may have damaged the other.
	files        []logFile
	hasTemporary bool

	version    dirVersion
	read       time.Time // when the oldest of its sizes may have been read
	isCached   bool
	firstSizes func() []int64 // of files, when they were first needed
	// known passes sizes on to the directory's next listing.
	known atomic.Pointer[knownSizes]
}

// knownSizes are the sizes of closed files.
type knownSizes struct {
	files []logFile
	sizes []int64
}

// of returns the size of a compressed file, or unknownSize.
func (k *knownSizes) of(f logFile) int64 {
	if k == nil || !f.compressed {
		return unknownSize
	}
	if i := fileWith(k.files, f.first); i < len(k.files) && k.files[i].name == f.name {
		return k.sizes[i]
	}
	return unknownSize
}

// A dirVersion changes when a directory gains or loses a name, or is replaced. The change time reveals
// programs that restore the modification time.
type dirVersion struct {
	device, inode     uint64
	modified, changed unix.Timespec
}

// isSettled reports whether any later change will give the directory another version. A change time far
// in the future dates from before the clock was set back.
func (v dirVersion) isSettled(now time.Time) bool {
	sinceModified := now.Sub(time.Unix(v.modified.Unix()))
	sinceChanged := now.Sub(time.Unix(v.changed.Unix()))
	return min(sinceModified, sinceChanged.Abs()) >= settleTime
}

var listings = struct {
	sync.Mutex
	byDir map[string]*listing
}{byDir: map[string]*listing{}}

// listFiles returns the files of the current listing.
func listFiles(dir string) ([]logFile, error) {
	s, err := currentListing(dir)
	return s.files, err
}

// currentListing reads a directory, unless it is unchanged since the last call. After an error, the
// listing is empty.
func currentListing(dir string) (*listing, error) {
	now := time.Now()
	var info unix.Stat_t
	if err := unix.Stat(dir, &info); err != nil {
		return readListing(dir)
	}
	version := dirVersion{uint64(info.Dev), info.Ino, info.Mtim, info.Ctim}
	previous := cachedListing(dir)
	isRecent := previous != nil && now.Sub(previous.read).Abs() < maxListingAge
	if isRecent && previous.version == version {
		return previous, nil
	}
	s, err := readListing(dir)
	s.version = version
	s.read = now
	if isRecent && s.isLarge() {
		s.read = previous.read
		s.known.Store(previous.known.Load())
	}
	if err == nil && version.isSettled(now) {
		s.isCached = true
		cacheListing(s)
	}
	return s, err
}

// settledListing is currentListing for maintenance. After a change to a large directory it waits until
// the listing can be cached, so that the steps of a round do not each read it.
func (l *Log) settledListing() (*listing, error) {
	s, err := currentListing(l.cfg.Dir)
	if err != nil || s.isCached || !s.isLarge() || !l.sleep(settleTime) {
		return s, err
	}
	return currentListing(l.cfg.Dir)
}

func (s *listing) isLarge() bool { return len(s.files) >= manyFiles }

func cachedListing(dir string) *listing {
	listings.Lock()
	defer listings.Unlock()
	return listings.byDir[dir]
}

func cacheListing(s *listing) {
	listings.Lock()
	defer listings.Unlock()
	if len(listings.byDir) >= maxListings {
		clear(listings.byDir)
	}
	listings.byDir[s.dir] = s
}

func forgetListing(dir string) {
	listings.Lock()
	defer listings.Unlock()
	delete(listings.byDir, dir)
}

// readFiles is listFiles without the cache, for verification.
func readFiles(dir string) ([]logFile, error) {
	s, err := readListing(dir)
	return s.files, err
}

func readListing(dir string) (*listing, error) {
	s := &listing{dir: dir}
	s.firstSizes = sync.OnceValue(s.readSizes)
	names, err := readNames(dir)
	if err != nil {
		return s, fmt.Errorf("listing audit directory: %w", err)
	}
	slices.Sort(names)
	s.files = make([]logFile, 0, len(names))
	for _, name := range names {
		if f, ok := parseLogFile(name); ok {
			s.files = append(s.files, f)
		} else if _, temporary := durable.Unfinished(name); temporary {
			s.hasTemporary = true
		}
	}
	s.files = slices.CompactFunc(s.files, func(a, b logFile) bool { return a.plain() == b.plain() })
	return s, nil
}

func readNames(dir string) ([]string, error) {
	d, err := os.OpenFile(dir, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return nil, err
	}
	defer d.Close()
	return d.Readdirnames(0)
}

// unknownSize is the size of a file that cannot be examined, usually because it was just removed.
const unknownSize = -1

// sizes returns the size of each file in bytes. Those of closed, compressed files are up to maxListingAge old.
func (s *listing) sizes() []int64 {
	sizes := slices.Clone(s.firstSizes())
	for i, f := range s.files {
		if !f.compressed || i == len(s.files)-1 {
			sizes[i] = s.readSize(f)
		}
	}
	return sizes
}

func (s *listing) readSizes() []int64 {
	sizes := make([]int64, len(s.files))
	known := s.known.Load()
	for i, f := range s.files {
		if sizes[i] = known.of(f); sizes[i] == unknownSize {
			sizes[i] = s.readSize(f)
		}
	}
	closed := max(0, len(sizes)-untouched)
	s.known.Store(&knownSizes{s.files[:closed], sizes[:closed]})
	return sizes
}

func (s *listing) readSize(f logFile) int64 {
	info, err := os.Stat(filepath.Join(s.dir, f.name))
	if err != nil {
		return unknownSize
	}
	return info.Size()
}
