package commandtest

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/kmsd/kmsd/test/kit/archives"
	"github.com/kmsd/kmsd/test/kit/canary"
)

// callValues calls Secrets Manager or Parameter Store on a node, and returns the status and the body.
func (c *testCluster) callValues(node int, service, operation string, in map[string]any) (status int, answer string) {
	c.t.Helper()
	body, err := json.Marshal(in)
	c.must(operation, err)
	x := archives.Exchange{
		By:      archives.Credential{AccessKeyID: c.Root.ID, SecretAccessKey: c.Root.Secret},
		Service: service, Region: testRegion, Operation: operation, Body: string(body),
	}
	until(c.t, operation, func() bool {
		status, answer, err = x.Ask(c.t.Context(), &http.Client{Transport: c.transport()}, c.Endpoint(node), c.clock.Wall())
		c.must(operation, err)
		return status < http.StatusInternalServerError
	})
	return status, answer
}

// plantValues makes successful and failing calls with the values of secrets and parameters, and returns
// these values and a generated password. No error may contain one.
func (c *testCluster) plantValues(node int) []canary.Canary {
	c.t.Helper()
	type in = map[string]any
	const sm, ssm, ok, refused = "secretsmanager", "ssm", http.StatusOK, http.StatusBadRequest
	name, value := fmt.Sprint("value", node), fmt.Sprintf(`canary "value" <é> of node %d`, node)
	token, binary := strings.Repeat("1", 32), base64.StdEncoding.EncodeToString([]byte(value))
	planted := []canary.Canary{{Name: "a value", Secret: []byte(value)}}
	for _, call := range []struct {
		service, operation string
		in                 in
		status             int
	}{
		{sm, "CreateSecret", in{"Name": name, "SecretString": value, "ClientRequestToken": token, "AddReplicaRegions": []in{{"Region": "eu-west-1"}}}, ok},
		{sm, "PutSecretValue", in{"SecretId": name, "SecretBinary": binary, "ClientRequestToken": token + "2"}, ok},
		{sm, "UpdateSecret", in{"SecretId": name, "SecretString": value + "!", "ClientRequestToken": token + "3"}, ok},
		{sm, "GetSecretValue", in{"SecretId": name}, ok},
		{sm, "BatchGetSecretValue", in{"SecretIdList": []string{name, "absent"}}, ok},
		{sm, "PutSecretValue", in{"SecretId": name, "SecretString": value + "?", "ClientRequestToken": token}, refused},
		{sm, "PutSecretValue", in{"SecretId": name, "SecretString": strings.Repeat(value, 3000)}, refused},
		{sm, "PutSecretValue", in{"SecretId": name, "SecretBinary": value}, refused},
		{ssm, "PutParameter", in{"Name": "/" + name + "/plain", "Type": "String", "Value": value}, ok},
		{ssm, "PutParameter", in{"Name": "/" + name + "/list", "Type": "StringList", "Value": value + ",b"}, ok},
		{ssm, "PutParameter", in{"Name": "/" + name + "/secure", "Type": "SecureString", "Value": value}, ok},
		{ssm, "PutParameter", in{"Name": "/" + name + "/advanced", "Type": "SecureString", "Value": value, "Tier": "Advanced"}, ok},
		{ssm, "GetParametersByPath", in{"Path": "/" + name, "WithDecryption": true}, ok},
		{ssm, "GetParameterHistory", in{"Name": "/" + name + "/secure", "WithDecryption": true}, ok},
		{ssm, "GetParameter", in{"Name": "/aws/reference/secretsmanager/" + name, "WithDecryption": true}, ok},
		{ssm, "PutParameter", in{"Name": name, "Type": "String", "Value": value, "AllowedPattern": "^[0-9]+$"}, refused},
		{ssm, "PutParameter", in{"Name": name, "Type": "String", "Value": "{{" + value + "}}"}, refused},
		{ssm, "PutParameter", in{"Name": name, "Type": "String", "Value": value, "DataType": "aws:ec2:image"}, refused},
		{ssm, "PutParameter", in{"Name": name, "Type": "String", "Value": strings.Repeat(value, 400)}, refused},
		{ssm, "PutParameter", in{"Name": name, "Type": "SecureString", "Value": value, "KeyId": "alias/absent"}, refused},
	} {
		status, answer := c.callValues(node, call.service, call.operation, call.in)
		if status != call.status || status == refused && canary.Search("an error", []byte(answer), planted...) != nil {
			c.t.Errorf("%s: got %d %.300s", call.operation, status, answer)
		}
	}
	var generated struct{ RandomPassword string }
	_, answer := c.callValues(node, sm, "GetRandomPassword", in{})
	c.must("GetRandomPassword", json.Unmarshal([]byte(answer), &generated))
	return append(planted, canary.Canary{Name: "a generated password", Secret: []byte(generated.RandomPassword)})
}
