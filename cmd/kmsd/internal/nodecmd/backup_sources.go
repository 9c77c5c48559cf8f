package nodecmd

import (
	"context"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/kmsd/kmsd/internal/awss3"
	"github.com/kmsd/kmsd/server/config"
)

const (
	backupSuffix = ".backup"
	// downloadTimeout bounds the transfer of one backup from a bucket.
	downloadTimeout = 30 * time.Minute
)

// A storedBackup is a file or an object that may contain a backup.
type storedBackup struct {
	name string // as --from-backup accepts it
	open func(context.Context) (io.ReadCloser, error)
}

// read passes the contents to use.
func (s storedBackup) read(ctx context.Context, use func(io.Reader) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, downloadTimeout)
	defer cancel()
	in, err := s.open(ctx)
	if err != nil {
		return err
	}
	defer in.Close()
	return use(in)
}

func isBucket(source string) bool { return strings.HasPrefix(source, awss3.Scheme) }

// listBackups returns the backups that one value of --from-backup names. env is for buckets.
func listBackups(ctx context.Context, env *config.Environment, source string) (list []storedBackup, err error) {
	if isBucket(source) {
		return listBucket(ctx, env, source)
	}
	if info, err := os.Stat(source); err != nil || !info.IsDir() {
		return []storedBackup{localBackup(source)}, err
	}
	entries, err := os.ReadDir(source)
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), backupSuffix) && (e.Type().IsRegular() || e.Type() == os.ModeSymlink) {
			list = append(list, localBackup(filepath.Join(source, e.Name())))
		}
	}
	return list, err
}

func localBackup(name string) storedBackup {
	return storedBackup{name, func(context.Context) (io.ReadCloser, error) { return os.Open(name) }}
}

// listBucket returns the backups directly under a prefix, or the one object that url names.
func listBucket(ctx context.Context, env *config.Environment, url string) (list []storedBackup, err error) {
	place, only := awss3.TrimProfile(url), ""
	profile := url[len(place):]
	if dir, name := path.Split(place); dir != awss3.Scheme && strings.HasSuffix(name, backupSuffix) {
		place, only = dir, name
	}
	store, err := env.OpenBucket(ctx, place+profile)
	if err != nil {
		return nil, err
	}
	names := []string{only}
	if only == "" {
		err = env.AsService(func() (err error) {
			names, err = store.List(ctx, "")
			return err
		})
	}
	for _, name := range names {
		if !strings.HasSuffix(name, backupSuffix) || strings.Contains(name, "/") {
			continue
		}
		open := func(ctx context.Context) (content io.ReadCloser, err error) {
			err = env.AsService(func() (err error) {
				content, _, err = store.Get(ctx, name)
				return err
			})
			return content, err
		}
		list = append(list, storedBackup{strings.TrimSuffix(place, "/") + "/" + name + profile, open})
	}
	return list, err
}
