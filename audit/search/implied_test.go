package search_test

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/audit/search"
)

func byResource(name string) *search.Query {
	return &search.Query{Limit: 9, Conditions: []search.Condition{{Attribute: search.ResourceName, Values: []string{name}}}}
}

func randomID(r *rand.Rand) string {
	digits := fmt.Sprintf("%016x%016x", r.Uint64(), r.Uint64())
	return strings.Join([]string{digits[:8], digits[8:12], digits[12:16], digits[16:20], digits[20:]}, "-")
}

// busyIndex returns the index of one segment of calls on 2,000 keys. In every hundredth record, it replaces a text.
func busyIndex(t *testing.T, r *rand.Rand, text, replacement string) *search.Index {
	keys := make([]string, 2000)
	for i := range keys {
		keys[i] = randomID(r)
	}
	lines := make([][]byte, search.SegmentLines)
	for i := range lines {
		e := entry{time: began, id: randomID(r), name: "Decrypt", account: "111122223333", keyName: keys[r.IntN(len(keys))]}
		line := e.line()
		if i%100 == 0 {
			line = strings.Replace(line, text, replacement, 1)
		}
		lines[i] = []byte(line)
	}
	return indexOf(t, 1024, lines...)
}

func TestSearchForQuietKeyReadsFewBlocks(t *testing.T) {
	t.Parallel()
	const searches, blocks, oneIn = 20_000, search.SegmentLines / 1024, 3000
	for _, tt := range []struct{ name, text, replacement string }{
		{"with refused calls", `"readOnly"`, `"errorCode":"AccessDenied","readOnly"`},
		{"with reads of secrets", "kms.amazonaws.com", search.SourceSecrets},
	} {
		r := rand.New(rand.NewPCG(1, 0))
		x := busyIndex(t, r, tt.text, tt.replacement)
		read := 0
		for range searches {
			read += x.BlocksToRead("a", byResource(keyARN("111122223333", randomID(r))))
		}
		t.Logf("%s: read %d of %d blocks", tt.name, read, searches*blocks)
		if read*oneIn > searches*blocks {
			t.Errorf("%s: want at most one block in %d", tt.name, oneIn)
		}
	}
}

func TestSearchFindsNamesThatLookLikeKeys(t *testing.T) {
	t.Parallel()
	const (
		key     = "arn:aws:kms:r:a:key/k"
		refused = `"errorCode":"ValidationException",`
	)
	resource := func(kind, arn string) string { return `"resources":[{"type":"` + kind + `","ARN":"` + arn + `"}]` }
	request := func(member string) string { return `"requestParameters":{` + member + `}` }
	for _, tt := range []struct{ name, service, operation, members string }{
		{key, "kms", "Decrypt", resource("AWS::KMS::Key", key)},
		{key, "secretsmanager", "GetSecretValue", refused + request(`"secretId":"`+key+`"`)},
		{key, "ssm", "GetParameter", refused + request(`"name":"`+key+`"`)},
		{key, "ssm", "GetParameters", request(`"names":["` + key + `"]`)},
		{key, "ssm", "DeleteParameters", request(`"names":["` + key + `"]`)},
		{key, "iam", "GetPolicy", refused + request(`"policyArn":"`+key+`"`)},
		{"arn:aws:kms:r:a:key/", "iam", "GetPolicy", refused + request(`"policyArn":"arn:aws:kms:r:a:key/"`)},
		{"alias/x", "kms", "DeleteAlias", resource("AWS::KMS::Key", "arn:aws:kms:r:a:alias/x")},
		{"alias/x", "secretsmanager", "GetSecretValue", resource("AWS::SecretsManager::Secret", "arn:aws:secretsmanager:r:a:secret:alias/x-AbCdEf")},
		{"alias/x", "kmsd", "RestoreValue", resource("AWS::SecretsManager::Secret", "arn:aws:secretsmanager:r:a:secret:alias/x-AbCdEf")},
		{"alias/x", "sts", "AssumeRole", resource("AWS::IAM::Role", "arn:aws:iam::a:role/path:alias/x")},
	} {
		dir := t.TempDir()
		line := fmt.Sprintf(`{"eventTime":"%s","eventSource":"%s.amazonaws.com","eventName":"%s","eventID":"e",%s,"kmsd":{"seq":1,"prev":"%064d"}}`,
			at(began), tt.service, tt.operation, tt.members, 0)
		writeLog(t, dir, 1, line)
		x := search.NewIndex("", slog.New(slog.DiscardHandler))
		x.After(search.Log{Name: "a", Dir: dir})
		x.Add("a", search.NewParser()([]byte(line), 1))
		if got := ask(t, x, *byResource(tt.name), func() {}); !slices.Equal(got, []string{"e"}) {
			t.Errorf("a search for %s found %v, want the call of %s", tt.name, got, tt.operation)
		}
	}
}
