package auditcmd

import (
	"context"
	"crypto/rsa"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/audit/delivery"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awss3"
	"github.com/kmsd/kmsd/internal/sys/bounded"
)

// inBucket reports whether the command verifies a bucket (audit.bucket) rather than a directory.
func (c *auditVerifyCmd) inBucket() bool { return strings.HasPrefix(c.Dir, awss3.Scheme) }

// Validate checks that the flags apply to the target, which is a bucket or a directory.
func (c *auditVerifyCmd) Validate() error {
	switch {
	case !c.inBucket() && len(c.DigestKey) > 0:
		return errors.New("--digest-key applies only to s3://BUCKET/PREFIX")
	case c.inBucket() && len(c.DigestKey) == 0:
		return errors.New("verifying a bucket requires --digest-key with the public key of audit.digest-key")
	case c.inBucket() && (c.After != "" || c.Members):
		return errors.New("--after and --members apply only to a directory")
	}
	return nil
}

// verifyBucket checks what nodes have sent to a bucket.
func (c *auditVerifyCmd) verifyBucket(ctx context.Context, std *cli.Streams) error {
	keys := map[string]*rsa.PublicKey{}
	for _, path := range c.DigestKey {
		text, err := bounded.ReadFile(path, bounded.DefaultLimit)
		if err != nil {
			return err
		}
		if block, _ := pem.Decode(text); block != nil {
			text = block.Bytes
		}
		key, fingerprint, err := delivery.PublicKey(text)
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		keys[fingerprint] = key
	}
	store, err := awss3.OpenWith(ctx, c.Dir, std.LoadAWSConfig)
	if err != nil {
		return err
	}
	found, err := delivery.Verify(ctx, store, keys)
	if err != nil {
		return err
	}
	if c.JSON {
		return json.NewEncoder(std.Out).Encode(found)
	}
	rows := [][]string{
		{"Digests", strconv.Itoa(found.Digests)},
		{"Files", strconv.Itoa(found.Files)},
		{"Files in no digest", strconv.Itoa(found.Unnamed)},
	}
	for _, chain := range slices.Sorted(maps.Keys(found.Until)) {
		rows = append(rows, []string{chain, "until " + found.Until[chain]})
	}
	for _, name := range found.Restarts {
		rows = append(rows, []string{"Chain restarted at", name})
	}
	return std.Table(rows...)
}
