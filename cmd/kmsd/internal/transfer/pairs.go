package transfer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

// PairTag is the key of the tag whose value is the ARN of a key's pair in another service.
const PairTag = "kmsd:source-key"

// ErrNoPair means that no tag that the caller can read pairs a key.
var ErrNoPair = errors.New("the key has no pair in the target")

// A KeyTag is a tag in the form of KMS's API.
type KeyTag struct{ TagKey, TagValue string }

// Pairs says which key of the target stands for each key of the source. All keys are ARNs.
type Pairs struct {
	Source, Target Keys

	targetsOf, sourcesOf map[string][]string
}

// Keys has the keys of one side by their ARNs.
type Keys map[string]Key

// A Key says what a key's tags tell about its pair.
type Key struct {
	// CopyOf is the value of its PairTag.
	CopyOf string
	// Hidden is set if the caller may not read its tags.
	Hidden bool
}

// ReadPairs reads the tags of all keys of both sides. The source's tags count in reverse, for the way back.
func ReadPairs(ctx context.Context, source, target Call) (*Pairs, error) {
	from, err := readKeys(ctx, source)
	if err != nil {
		return nil, err
	}
	to, err := readKeys(ctx, target)
	if err != nil {
		return nil, err
	}
	p := &Pairs{Source: from, Target: to, targetsOf: map[string][]string{}, sourcesOf: map[string][]string{}}
	for arn, key := range to {
		if _, isShared := from[arn]; isShared {
			return nil, fmt.Errorf("the source and the target are the same service: both have the key %s", arn)
		}
		if key.CopyOf != "" {
			p.add(key.CopyOf, arn)
		}
	}
	for arn, key := range from {
		original, exists := to[key.CopyOf]
		if exists && original.CopyOf != arn {
			p.add(arn, key.CopyOf)
		}
	}
	return p, nil
}

func (p *Pairs) add(source, target string) {
	p.targetsOf[source] = append(p.targetsOf[source], target)
	if _, isListed := p.Source[source]; isListed { // otherwise the tag may be from an earlier move
		p.sourcesOf[target] = append(p.sourcesOf[target], source)
	}
}

// Of returns the pair of a source key. It fails unless the two are paired only with each other.
func (p *Pairs) Of(source string) (string, error) {
	const remedy = "on the key that has the wrong tag, run kmsd key update KEY --remove-tag " + PairTag
	targets := p.targetsOf[source]
	if len(targets) == 0 {
		return "", ErrNoPair
	}
	if len(targets) > 1 {
		return "", fmt.Errorf("the key has several pairs, %s: %s", strings.Join(slices.Sorted(slices.Values(targets)), " and "), remedy)
	}
	for _, other := range p.sourcesOf[targets[0]] {
		if other != source {
			return "", fmt.Errorf("the key's pair %s is also paired with %s: %s", targets[0], other, remedy)
		}
	}
	return targets[0], nil
}

// IsPaired reports whether a key of the target stands for one that the source lists.
func (p *Pairs) IsPaired(target string) bool { return len(p.sourcesOf[target]) > 0 }

func readKeys(ctx context.Context, call Call) (Keys, error) {
	type listedKey struct{ KeyArn string }
	listed, err := ListAll[listedKey](ctx, call, "kms:ListKeys", kmsclient.Input{"Limit": 1000})
	if err != nil {
		return nil, err
	}
	read, err := kmsclient.ReadEach(kmsclient.MaxReads, listed, func(k listedKey) (Key, error) { return readKey(ctx, call, k.KeyArn) })
	keys := Keys{}
	for i, key := range read {
		keys[listed[i].KeyArn] = key
	}
	return keys, err
}

func readKey(ctx context.Context, call Call, arn string) (Key, error) {
	tags, err := ListAll[KeyTag](ctx, call, "kms:ListResourceTags", kmsclient.Input{"KeyId": arn})
	switch kmsclient.CauseOf(err) {
	case kmsclient.AccessDenied:
		return Key{Hidden: true}, nil
	case kmsclient.KeyNotFound: // it was deleted after the listing
		return Key{}, nil
	}
	for _, tag := range tags {
		if tag.TagKey == PairTag {
			return Key{CopyOf: tag.TagValue}, nil
		}
	}
	return Key{}, err
}
