package valuecmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/transfer"
	"github.com/kmsd/kmsd/internal/text/plural"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	maxBatch  = 20  // secrets in one BatchGetSecretValue
	maxChecks = 100 // resources in one access check
	// scanCalls is the number of calls at once. It limits the values in memory to 10 MiB.
	scanCalls = 8
	// scanWait is how long a call is repeated while the cluster throttles it or is unavailable.
	scanWait       = 30 * time.Second
	maxMissedShown = 5

	accessDenied    = "AccessDeniedException"
	pendingDeletion = "PendingDeletion"
)

// A scan reads the current values of many secrets, and records those that it cannot read. It is safe for concurrent use.
type scan struct {
	client      *kmsclient.Client
	retry       *transfer.Retrier
	batchDenied atomic.Bool

	mu     sync.Mutex
	missed map[string]string // a secret's name, and an error code or pendingDeletion
}

func newScan(std *cli.Streams, client *kmsclient.Client) *scan {
	return &scan{client: client, retry: transfer.NewRetrier(std, "the cluster", scanWait), missed: map[string]string{}}
}

func (s *scan) call(ctx context.Context, operation string, in input, out any) error {
	return s.retry.Do(ctx, func() error { return s.client.Call(ctx, "secretsmanager:"+operation, in, out) })
}

// list returns the secrets whose names have a prefix, by the rest of their names. It includes those pending deletion.
func (s *scan) list(ctx context.Context, prefix string) (map[string]listedSecret, error) {
	in := input{"IncludePlannedDeletion": true, "MaxResults": 100, "SortBy": "name"}
	if prefix != "" {
		in["Filters"] = []input{{"Key": "name", "Values": []string{prefix}}}
	}
	all := map[string]listedSecret{}
	for {
		var page struct {
			SecretList []listedSecret
			NextToken  string
		}
		if err := s.call(ctx, "ListSecrets", in, &page); err != nil {
			return nil, fmt.Errorf("listing the secrets of %w", err)
		}
		for _, secret := range page.SecretList {
			if rest, found := strings.CutPrefix(secret.Name, prefix); found { // the filter takes a leading ! as "not"
				all[rest] = secret
			}
		}
		if page.NextToken == "" {
			return all, nil
		}
		in["NextToken"] = page.NextToken
	}
}

// scanEach calls visit with the values of each group of secrets that can all be read, from several goroutines.
// It returns the results in the groups' order.
func scanEach[T any](ctx context.Context, s *scan, groups [][]listedSecret, visit func([]stored) T) ([]T, error) {
	if len(groups) == 0 {
		return []T{}, nil
	}
	size := len(groups[0])
	parts, err := kmsclient.ReadEach(scanCalls, slices.Collect(slices.Chunk(groups, maxChecks/size)), func(part [][]listedSecret) ([]T, error) {
		var results []T
		denied := s.denied(ctx, slices.Concat(part...))
		for batch := range slices.Chunk(part, maxBatch/size) {
			values, err := s.read(ctx, slices.Concat(batch...), denied)
			if err != nil {
				return nil, err
			}
			for group := range slices.Chunk(values, size) {
				if !slices.ContainsFunc(group, func(v stored) bool { return v.ARN == "" }) {
					results = append(results, visit(group))
				}
			}
		}
		return results, nil
	})
	return append([]T{}, slices.Concat(parts...)...), err
}

// denied returns the ARNs that the caller may not read. Trying each would fill the audit log with denials.
func (s *scan) denied(ctx context.Context, secrets []listedSecret) map[string]bool {
	var in admin.CheckAccessRequest
	for _, secret := range secrets {
		in.Checks = append(in.Checks, admin.AccessCheck{Action: "secretsmanager:GetSecretValue", Resource: &secret.ARN})
	}
	out, _ := s.client.Do(ctx, admin.CheckAccess, &in) // without an answer, the reads decide
	denied := map[string]bool{}
	for _, result := range out.Results {
		if result.Decision == admin.DecisionDenied && result.Resource != nil {
			denied[*result.Resource] = true
		}
	}
	return denied
}

// read returns a value for each of up to maxBatch secrets. That of a missed secret has no ARN.
func (s *scan) read(ctx context.Context, secrets []listedSecret, denied map[string]bool) ([]stored, error) {
	var wanted []string
	for _, secret := range secrets {
		if !denied[secret.ARN] && secret.Deleted.IsZero() {
			wanted = append(wanted, secret.ARN)
		}
	}
	var batch struct{ SecretValues []secretResponse }
	if len(wanted) > 0 && !s.batchDenied.Load() {
		err := s.call(ctx, "BatchGetSecretValue", input{"SecretIdList": wanted}, &batch)
		if kmsclient.Code(err) == accessDenied {
			s.batchDenied.Store(true)
		} else if err != nil {
			return nil, err
		}
	}
	values := make([]stored, len(secrets))
	for i, secret := range secrets {
		var err error
		switch found := slices.IndexFunc(batch.SecretValues, func(r secretResponse) bool { return r.ARN == secret.ARN }); {
		case found >= 0:
			values[i] = batch.SecretValues[found].stored()
		case denied[secret.ARN]:
			s.miss(secret, accessDenied)
		case !secret.Deleted.IsZero():
			s.miss(secret, pendingDeletion)
		default:
			values[i], err = s.readOne(ctx, secret)
		}
		if err != nil {
			return nil, err
		}
	}
	return values, nil
}

// readOne reads a secret that no batch has returned. It fails only if the other secrets would fail too.
func (s *scan) readOne(ctx context.Context, secret listedSecret) (stored, error) {
	out := secretResponse{Name: secret.Name, ARN: secret.ARN}
	err := s.call(ctx, "GetSecretValue", input{"SecretId": secret.ARN}, &out)
	switch code := kmsclient.Code(err); {
	case err == nil, code == secretNotFound: // it has no value
		return out.stored(), nil
	case code == "", transfer.AffectsAll(err):
		return stored{}, err
	default:
		s.miss(secret, code)
		return stored{}, nil
	}
}

func (s *scan) miss(secret listedSecret, reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.missed[secret.Name] = reason
}

// A missedSecret is part of a scan's JSON.
type missedSecret struct {
	Name   string `json:"name"`
	Reason string `json:"reason"`
}

var missedTexts = map[string]string{
	accessDenied: "that you may not read", pendingDeletion: "pending deletion", "DecryptionFailure": "whose key cannot decrypt",
}

// outcome returns the secrets that a finished scan has missed and, if there are any, the command's error.
func (s *scan) outcome(verb string) ([]missedSecret, error) {
	missed := []missedSecret{}
	byReason := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(s.missed)) {
		reason := s.missed[name]
		missed = append(missed, missedSecret{name, reason})
		byReason[reason] = append(byReason[reason], name)
	}
	if len(missed) == 0 {
		return missed, nil
	}
	var lines strings.Builder
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		names := byReason[reason]
		shown := quoteNames(names[:min(len(names), maxMissedShown)])
		if len(names) > maxMissedShown {
			shown += " and others, which --json names"
		}
		why := cmp.Or(missedTexts[reason], fmt.Sprintf("with the error %.64q", reason))
		fmt.Fprintf(&lines, "\nNot %s: %s %s: %s", verb, plural.Counted(len(names), "secret"), why, shown)
	}
	return missed, fmt.Errorf("the result is incomplete%s", lines.String())
}
