package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/test/kit/realcluster/launcher"
)

// measureDisk makes enough real calls to fill a segment of the index, and returns the bytes of a record in each form.
func measureDisk(ctx context.Context, t *trial) (workload, result string, err error) {
	const roles, sessions = 20, 300
	n, err := t.startCluster(ctx, clusterKeys)
	if err != nil {
		return "", "", err
	}
	calls, err := newTraffic(n, roles, sessions)
	if err != nil {
		return "", "", err
	}
	records, err := calls.run(recentLines)
	if err != nil {
		return "", "", err
	}
	index, err := awaitSegment(ctx, auditDir(n))
	if err != nil {
		return "", "", err
	}
	var plain, compressed, copied int
	for some := range slices.Chunk(records, blockLines) {
		lines := append(bytes.Join(some, []byte("\n")), '\n')
		plain += len(lines)
		copied += len(store.MakeBlock(lines).Bytes())
		compressed += gzipSize(lines)
	}
	workload = fmt.Sprintf("%d real calls by %d role sessions on %d keys, with a context for each object", len(records), sessions, trafficKeys)
	result = fmt.Sprintf("a record has %d bytes, %d compressed, %d in a copy and %d in the index",
		plain/len(records), compressed/len(records), copied/len(records), index/segmentLines)
	return workload, result, nil
}

func gzipSize(lines []byte) int {
	var out bytes.Buffer
	compressor := gzip.NewWriter(&out)
	_, _ = compressor.Write(lines) // a Buffer does not fail
	_ = compressor.Close()
	return out.Len()
}

// awaitSegment returns the size of the first file of the index.
func awaitSegment(ctx context.Context, dir string) (size int64, err error) {
	err = launcher.Await(ctx, time.Minute, time.Second, func() error {
		files, _ := filepath.Glob(filepath.Join(dir, "index", "*", "*.idx")) // the pattern is valid
		if len(files) == 0 {
			return errors.New("the index has no file")
		}
		info, err := os.Stat(files[0])
		if err == nil {
			size = info.Size()
		}
		return err
	})
	return size, err
}
