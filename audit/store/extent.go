package store

import "slices"

// Extent returns the first sequence numbers of a log's oldest and newest files, both 0 for a log
// without files. It reads only file names.
func Extent(dir string) (oldest, newest uint64, err error) {
	files, err := listFiles(dir)
	if err != nil || len(files) == 0 {
		return 0, 0, err
	}
	return files[0].first, files[len(files)-1].first, nil
}

// FileStarts returns the first sequence number of each of a log's files, in order. It reads only file names.
func FileStarts(dir string) (starts []uint64, err error) {
	files, err := listFiles(dir)
	starts = slices.Grow(starts, len(files))
	for _, f := range files {
		starts = append(starts, f.first)
	}
	return starts, err
}
