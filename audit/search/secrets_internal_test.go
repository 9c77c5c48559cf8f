package search

import (
	"testing"
)

func TestSecretsAndParametersAreFoundByName(t *testing.T) {
	t.Parallel()
	const (
		secret    = `"eventSource":"secretsmanager.amazonaws.com","resources":[{"type":"AWS::SecretsManager::Secret","ARN":"arn:aws:secretsmanager:r:1:secret:prod/db-AbCdEf"}]`
		parameter = `"eventSource":"ssm.amazonaws.com","resources":[{"type":"AWS::SSM::Parameter","ARN":"arn:aws:ssm:r:1:parameter`
	)
	for _, tt := range []struct {
		members, name string
		found         bool
	}{
		{secret, "prod/db", true},
		{secret, "arn:aws:secretsmanager:r:1:secret:prod/db-AbCdEf", true},
		{secret, "db", false},
		{parameter + `/prod/db"}]`, "/prod/db", true},
		{parameter + `/prod/db"}]`, "db", false},
		{parameter + `/db"}]`, "db", true},
		{parameter + `/db"}]`, "/db", true},
		{`"eventSource":"secretsmanager.amazonaws.com","requestParameters":{"versionStage":"x","secretId":"absent"}`, "absent", true},
		{`"eventSource":"ssm.amazonaws.com","requestParameters":{"names":["/a","/b"],"withDecryption":true}`, "/b", true},
		{`"eventSource":"ssm.amazonaws.com","requestParameters":{"names":null,"name":"/c"}`, "/c", true},
		{`"eventSource":"kms.amazonaws.com","requestParameters":{"name":"grant"}`, "grant", false},
	} {
		var e Event
		if err := e.Parse([]byte("{" + tt.members + "}")); err != nil {
			t.Fatal(err)
		}
		if got := e.Matches([]Condition{{Attribute: ResourceName, Values: []string{tt.name}}}); got != tt.found {
			t.Errorf("%s in %s: got %v", tt.name, tt.members, got)
		}
	}
}
