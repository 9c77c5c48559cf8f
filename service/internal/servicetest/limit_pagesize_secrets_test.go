package servicetest_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func init() { worstCases = append(worstCases, worstSecrets) }

func worstSecrets(t *testing.T, s *testkit.Solo) []pagedList {
	must := func(op string, body obj) {
		text, _ := json.Marshal(body)
		if a := s.Raw(t, testkit.Root, "secretsmanager", op, string(text)); a.Err != nil || a.Refusal != nil {
			t.Fatalf("%s: %v %.300v", op, a.Err, a.Refusal)
		}
	}
	escaped := func(n int) string { return strings.Repeat("\x01", n) }
	var tags []obj
	for i := range 50 {
		tags = append(tags, obj{"Key": fmt.Sprint(strings.Repeat("𐐀", 126), i), "Value": strings.Repeat("𐐀", 256)})
	}
	const n = 14
	for i := range n {
		must("CreateSecret", obj{"Name": fmt.Sprint("s", i), "Description": escaped(2048), "Tags": tags, "SecretString": escaped(20_000)})
	}
	must("CreateSecret", obj{"Name": "versions"})
	for i := range 101 {
		stored, _ := s.Machine.View().Secret(testkit.Account, testkit.Region, "versions")
		version := &fsm.SecretVersion{ID: fmt.Sprint(escaped(61), i), Created: s.Now().UnixMilli(), Ciphertext: []byte{1}, Author: escaped(fsm.MaxAuthor)}
		version.Keys = slices.Repeat([]fsm.WrappedKey{{KeyARN: testkit.ARN(service.NewUUID()), Blob: []byte{1}}}, fsm.MaxWrappedKeys)
		next := *stored
		next.MoveStage(fmt.Sprint(escaped(254), i%fsm.MaxSecretStages), version.ID)
		s.Apply(t, fsm.SetSecret{Secret: next, Version: version})
	}
	must("PutResourcePolicy", obj{"SecretId": "versions", "ResourcePolicy": `{"Version":"2012-10-17","Statement":[
		{"Effect":"Deny","Principal":"*","Action":"secretsmanager:DeleteSecret","Resource":"*"}]}`})
	const named = `{"Filters":[{"Key":"name","Values":["s"]}]}`
	return []pagedList{
		{"secretsmanager", "ListResourcePolicies", `{"SecretId":"versions"}`, `"PolicyName":"`, 1, false},
		{"secretsmanager", "ListSecrets", named, `"Name":"`, n, true},
		{"secretsmanager", "BatchGetSecretValue", named, `"Name":"`, n, true},
		{"secretsmanager", "ListSecretVersionIds", `{"SecretId":"versions","IncludeDeprecated":true}`, `"VersionId":"`, 101, false},
	}
}
