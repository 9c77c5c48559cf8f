package clientcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/client/kmsclient"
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
	Request   *string `arg:"" optional:"" name:"json" help:"The request, with binary members in base64. Default: standard input, unless that is a terminal; '{}' is an empty request. Use standard input for secrets, because other users can see arguments."`
	target.Remote
}

// needsToken lists the operations whose ClientRequestToken AWS's tools fill in.
var needsToken = strings.Fields(`secretsmanager:CreateSecret secretsmanager:PutSecretValue
	secretsmanager:RotateSecret secretsmanager:UpdateSecret`)

// Run sends one call, and prints its response.
func (c *API) Run(ctx context.Context, std *cli.Streams) error {
	action, err := findAction(c.Operation)
	if err != nil {
		return err
	}
	client, err := c.Connect(ctx, std)
	if err != nil {
		return err
	}
	in, err := c.readRequest(ctx, std)
	if err != nil {
		return err
	}
	if slices.Contains(needsToken, action) && in["ClientRequestToken"] == nil {
		in["ClientRequestToken"] = kmsclient.NewToken()
	}
	var out json.RawMessage
	err = client.Call(ctx, action, in, &out)
	key, _ := in["KeyId"].(string)
	if kmsclient.CauseOf(err) == kmsclient.KeyNotFound && kmsclient.KeyID(key) != key {
		return fmt.Errorf("%w\nIn a request, write a key's name as alias/NAME", err)
	}
	if err != nil {
		return err
	}
	defer clear(out)
	return std.JSON(out)
}

// findAction also accepts the AWS CLI's spelling, such as generate-random. Its errors do not quote the text,
// which is the request if the operation was left out.
func findAction(text string) (string, error) {
	wanted := strings.ReplaceAll(text, "-", "")
	var found []string
	for service, operations := range map[string][]wire.Operation{
		"kms": kms.Operations(), "secretsmanager": secretsmanager.Operations(), "ssm": ssm.Operations(),
	} {
		for _, op := range operations {
			action := service + ":" + op.Name
			if strings.EqualFold(wanted, op.Name) || strings.EqualFold(wanted, action) {
				found = append(found, action)
			}
		}
	}
	slices.Sort(found)
	switch len(found) {
	case 0:
		return "", cli.Usagef("the first argument is no operation of KMS, Secrets Manager or Parameter Store: write it as AWS's API reference does, such as GenerateRandom")
	case 1:
		return found[0], nil
	}
	return "", cli.Usagef("several services have that operation: write %s", strings.Join(found, " or "))
}

func (c *API) readRequest(ctx context.Context, std *cli.Streams) (kmsclient.Input, error) {
	switch {
	case c.Request != nil && *c.Request != "-":
		return parseRequest(*c.Request)
	case c.Request == nil && std.Interactive():
		return kmsclient.Input{}, nil
	}
	data, err := std.ReadFile(ctx, "-", maxAPIRequest)
	if err != nil {
		return nil, err
	}
	defer clear(data)
	return parseRequest(textfile.Decode(data))
}

// parseRequest quotes nothing of the text, which may hold a secret.
func parseRequest(text string) (kmsclient.Input, error) {
	if !utf8.ValidString(text) {
		return nil, cli.Usagef("the request is neither UTF-8 nor UTF-16: write binary members in base64")
	}
	if strings.TrimSpace(text) == "" {
		return kmsclient.Input{}, nil
	}
	if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal([]byte(text), new(json.RawMessage))); ok {
		line, column := textfile.Position(text, int(syntax.Offset)-1)
		return nil, cli.Usagef(`the request is not valid JSON at line %d, column %d. In a shell, quote it like '{"NumberOfBytes":16}'`, line, column)
	}
	var in kmsclient.Input
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	if decoder.Decode(&in) != nil || in == nil {
		return nil, cli.Usagef(`the request must be a JSON object, such as {"NumberOfBytes":16}`)
	}
	return in, nil
}
