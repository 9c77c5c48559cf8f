package encryptcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/text/textfile"
	"github.com/kmsd/kmsd/wire"
	"github.com/kmsd/kmsd/wire/kms"
	"github.com/kmsd/kmsd/wire/secretsmanager"
	"github.com/kmsd/kmsd/wire/ssm"
)

// maxAPIRequest is the server's limit.
const maxAPIRequest = 1 << 20

// API is "kmsd api".
type API struct {
	Operation string  `arg:"" help:"An operation of KMS, Secrets Manager or Parameter Store, such as GenerateRandom. A name that several have needs its service, as in kms:TagResource."`
	Request   *string `arg:"" optional:"" name:"json" help:"The request, with binary members in base64. An unknown member is refused, with a list of the valid ones. Default: standard input, unless that is a terminal; '{}' is an empty request. Use standard input for secrets, because other users can see arguments."`
	target.KmsdOnly
}

// needsToken lists the operations whose ClientRequestToken AWS's tools fill in.
var needsToken = strings.Fields(`secretsmanager:CreateSecret secretsmanager:PutSecretValue
	secretsmanager:RotateSecret secretsmanager:UpdateSecret`)

// Run sends one call, and prints its response.
func (c *API) Run(ctx context.Context, std *cli.Streams) error {
	op, err := findOperation(c.Operation)
	if err != nil {
		return err
	}
	client, err := c.Connect(ctx, std)
	if err != nil {
		return err
	}
	text, err := c.readRequest(ctx, std)
	if err != nil {
		return err
	}
	in, err := op.parseRequest(text)
	if err != nil {
		return err
	}
	if slices.Contains(needsToken, op.action()) && in["ClientRequestToken"] == nil {
		in["ClientRequestToken"] = kmsclient.NewToken()
	}
	var out json.RawMessage
	if err := client.Call(ctx, op.action(), in, &out); err != nil {
		return adviseKeyARN(err, in)
	}
	defer clear(out)
	if op.Name == "GenerateDataKey" || op.Name == "GenerateDataKeyPair" {
		std.ProtectOutput()
	}
	return std.JSON(out)
}

// adviseKeyARN adds the next step if a key was not found by its bare name. Not every operation takes an alias.
func adviseKeyARN(err error, in kmsclient.Input) error {
	if kmsclient.CauseOf(err) != kmsclient.KeyNotFound {
		return err
	}
	for _, member := range []string{"KeyId", "TargetKeyId", "SourceKeyId", "DestinationKeyId"} {
		if key, _ := in[member].(string); kmsclient.KeyID(key) != key {
			return fmt.Errorf("%w\nIn a request, name a key by its ARN, which kmsd key show prints", err)
		}
	}
	return err
}

// An apiOperation is an operation with the name of its service.
type apiOperation struct {
	wire.Operation
	service string
}

func (op apiOperation) action() string { return op.service + ":" + op.Name }

// OperationName returns the operation as AWS's API reference spells it, or "" if Run would refuse it.
func (c *API) OperationName() string {
	op, _ := findOperation(c.Operation)
	return op.Name
}

// findOperation also accepts the AWS CLI's spelling, such as generate-random. Its errors do not quote the text,
// which is the request if the operation was left out.
func findOperation(text string) (apiOperation, error) {
	wanted := strings.ReplaceAll(text, "-", "")
	var match apiOperation
	var found []string
	for service, operations := range map[string][]wire.Operation{
		"kms": kms.Operations(), "secretsmanager": secretsmanager.Operations(), "ssm": ssm.Operations(),
	} {
		for _, op := range operations {
			candidate := apiOperation{op, service}
			if strings.EqualFold(wanted, op.Name) || strings.EqualFold(wanted, candidate.action()) {
				match = candidate
				found = append(found, candidate.action())
			}
		}
	}
	slices.Sort(found)
	switch len(found) {
	case 0:
		return apiOperation{}, cli.Usagef("the first argument is no operation of KMS, Secrets Manager or Parameter Store: write it as AWS's API reference does, such as GenerateRandom")
	case 1:
		return match, nil
	}
	return apiOperation{}, cli.Usagef("several services have that operation: write %s", strings.Join(found, " or "))
}

func (c *API) readRequest(ctx context.Context, std *cli.Streams) (string, error) {
	switch {
	case c.Request != nil && *c.Request != "-":
		return *c.Request, nil
	case c.Request == nil && std.Interactive():
		return "", nil
	}
	data, err := std.ReadFile(ctx, "-", maxAPIRequest)
	if err != nil {
		return "", err
	}
	defer clear(data)
	return string(data), nil
}

// parseRequest decodes and checks a request. Its messages quote no value, which may be a secret.
func (op apiOperation) parseRequest(request string) (kmsclient.Input, error) {
	text, err := textfile.Text([]byte(request))
	if err != nil {
		return nil, cli.Usagef("the request: %v\nWrite binary members in base64", err)
	}
	if strings.TrimSpace(text) == "" {
		return kmsclient.Input{}, nil
	}
	if offset, found := textfile.JSONError(text); found {
		line, column := textfile.Position(text, offset)
		return nil, cli.Usagef(`the request is not valid JSON at line %d, column %d. In a shell, quote it like '{"NumberOfBytes":16}'`, line, column)
	}
	var in kmsclient.Input
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	if decoder.Decode(&in) != nil || in == nil {
		return nil, cli.Usagef(`the request must be a JSON object, such as {"NumberOfBytes":16}`)
	}
	return in, op.checkMembers(text)
}
