package awss3

import (
	"errors"
	"strings"

	"github.com/kmsd/kmsd/internal/text/lazyre"
)

// Scheme begins the URLs of stores: s3://BUCKET or s3://BUCKET/PREFIX. Both can end with
// ?profile=NAME, which selects a profile of AWS's shared configuration files.
const Scheme = "s3://"

// maxPrefix bounds the prefix, in bytes, so that the objects' names stay below S3's 1,024.
const maxPrefix = 800

var (
	bucketForm = lazyre.New(`^[A-Za-z0-9][A-Za-z0-9._-]{1,254}$`)
	prefixForm = lazyre.New(`^[A-Za-z0-9!_.*'()-]+(/[A-Za-z0-9!_.*'()-]+)*$`)
	queryForm  = lazyre.New(`^profile=[A-Za-z0-9_.@+:-]+$`)
)

// A location is a parsed URL.
type location struct {
	bucket  string
	prefix  string // empty, or ends with "/"
	profile string // empty for the default
}

// parse splits a store's URL. Its errors do not quote it: it may hold a credential.
func parse(url string) (location, error) {
	rest, ok := strings.CutPrefix(url, Scheme)
	path, query, hasQuery := strings.Cut(rest, "?")
	bucket, prefix, _ := strings.Cut(strings.TrimSuffix(path, "/"), "/")
	switch {
	case !ok || !bucketForm.MatchString(bucket):
		return location{}, errors.New("the store's URL must be s3://BUCKET or s3://BUCKET/PREFIX, without credentials")
	case prefix != "" && (!prefixForm.MatchString(prefix) || len(prefix) > maxPrefix):
		return location{}, errors.New("the prefix after the bucket may contain only letters, digits, / and !-_.*'()")
	case hasQuery && !queryForm.MatchString(query):
		return location{}, errors.New("the only option is ?profile=NAME at the end; the name may contain only letters, digits and _.@+:-")
	}
	if prefix != "" {
		prefix += "/"
	}
	return location{bucket, prefix, strings.TrimPrefix(query, "profile=")}, nil
}

// CheckURL reports what is wrong with a store's URL.
func CheckURL(url string) error {
	_, err := parse(url)
	return err
}

// TrimProfile returns a store's URL without its profile, so that an object's name can be appended.
// It returns other text, such as the path of a directory, unchanged.
func TrimProfile(url string) string {
	if strings.HasPrefix(url, Scheme) {
		url, _, _ = strings.Cut(url, "?")
	}
	return url
}
