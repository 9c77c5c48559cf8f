package valuecmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// Parameter is "kmsd parameter".
type Parameter struct {
	Put    parameterPut    `cmd:"" effect:"changes" help:"Store a parameter, or a new version of it. The value comes from standard input, a file or a hidden prompt." example:"kmsd parameter put /shop/db/password --key shop"`
	Get    parameterGet    `cmd:"" effect:"reads" help:"Print a parameter's value. NAME:3 selects a version, and NAME:LABEL a label." example:"kmsd parameter get /shop/db/password"`
	List   parameterList   `cmd:"" effect:"reads" help:"List parameters, without their values." example:"kmsd parameter list /shop"`
	Delete parameterDelete `cmd:"" effect:"destroys" help:"Delete a parameter with all its versions, at once." example:"kmsd parameter delete /shop/db/password"`
}

const (
	secureString = "SecureString"
	maxStandard  = 4096
	maxParameter = 8192 * utf8.UTFMax
)

// oneParameter is embedded by the commands on one parameter.
type oneParameter struct {
	Name string `arg:"" help:"The parameter's name."`
	common
}

type listedParameter struct {
	Name     string         `json:"name"`
	ARN      string         `json:"arn"`
	Type     string         `json:"type"`
	Key      string         `json:"keyId,omitempty"`
	Tier     string         `json:"tier"`
	DataType string         `json:"dataType"`
	Version  int            `json:"version"`
	Changed  kmsclient.Time `json:"lastModifiedDate"`
}

// describeParameters applies one filter, unless no value is given.
func describeParameters(ctx context.Context, client *kmsclient.Client, key, option string, values ...string) ([]listedParameter, error) {
	in, all := input{"MaxResults": 50}, []listedParameter{}
	if len(values) > 0 {
		in["ParameterFilters"] = []input{{"Key": key, "Option": option, "Values": values}}
	}
	for page, err := range kmsclient.Pages[struct{ Parameters []listedParameter }](ctx, client, "ssm:DescribeParameters", in) {
		if err != nil {
			return nil, err
		}
		all = append(all, page.Parameters...)
	}
	return all, nil
}

type parameterPut struct {
	Type *string `enum:"SecureString,String,StringList" placeholder:"TYPE" help:"SecureString, or String or StringList, which need no key to be read. Default: its current type, or at first SecureString."`
	valueSource
	oneParameter
}

// Run repeats the current settings, because an overwrite that omits them may reset them.
func (c *parameterPut) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Connect(ctx, std)
	if err != nil {
		return err
	}
	value, err := c.readVerbatim(ctx, std, maxParameter)
	if err != nil {
		return err
	}
	if !utf8.Valid(value) {
		return cli.Usagef("a parameter must be UTF-8 text: store other data with kmsd secret put")
	}
	err = c.checkEnd(std, value, func() ([]byte, error) {
		current, err := getParameter(ctx, client, c.Name)
		return current.data, err
	})
	if err != nil {
		return err
	}
	var out struct{ Version int }
	in := c.request(value, listedParameter{Type: secureString})
	err = client.Call(ctx, "ssm:PutParameter", in, &out)
	if kmsclient.Code(err) == "ParameterAlreadyExists" {
		name := strings.TrimSpace(c.Name)
		existing, failed := describeParameters(ctx, client, "Name", "Equals", name)
		if failed != nil || len(existing) != 1 {
			return fmt.Errorf("the parameter exists, and its key and type could not be read: %w", cmp.Or(failed, err))
		}
		in = c.request(value, existing[0])
		if err := c.checkProtection(ctx, std, client, existing[0], protectionOf(in)); err != nil {
			return err
		}
		err = client.Call(ctx, "ssm:PutParameter", in, &out)
	}
	if err != nil {
		return err
	}
	result := struct {
		stored
		protection
	}{stored{Name: c.Name, Version: strconv.Itoa(out.Version)}, protectionOf(in)}
	return c.Report(std, result, "Stored %s as version %d. It is %s.", c.Name, out.Version, result.describe())
}

func (c *parameterPut) request(value []byte, p listedParameter) input {
	if c.Key != nil {
		p.Type, p.Key = secureString, kmsclient.KeyID(*c.Key)
	}
	if p.Type = *cmp.Or(c.Type, &p.Type); utf8.RuneCount(value) > maxStandard || p.Type == secureString && len(value) > maxStandard {
		p.Tier = "Advanced"
	}
	in := input{"Name": c.Name, "Value": string(value), "Type": p.Type, "Overwrite": p.Version > 0, "Tier": p.Tier, "DataType": p.DataType}
	if p.Type == secureString || c.Key != nil {
		in["KeyId"] = p.Key
	}
	maps.DeleteFunc(in, func(_ string, v any) bool { return v == "" })
	return in
}

type parameterValue struct {
	Name, ARN, Value string
	Version          int
}

func getParameter(ctx context.Context, client *kmsclient.Client, name string) (stored, error) {
	var out struct{ Parameter parameterValue }
	if err := client.Call(ctx, "ssm:GetParameter", input{"Name": name, "WithDecryption": true}, &out); err != nil {
		return stored{}, fmt.Errorf("reading the parameter %q: %w", name, err)
	}
	p := out.Parameter
	return stored{Name: p.Name, ARN: p.ARN, Version: strconv.Itoa(p.Version), data: []byte(p.Value)}, nil
}

type parameterGet struct{ oneParameter }

// Run prints the value.
func (c *parameterGet) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Connect(ctx, std)
	if err != nil {
		return err
	}
	v, err := getParameter(ctx, client, c.Name)
	if err != nil {
		return err
	}
	return c.printValue(std, v)
}

type parameterList struct {
	Path string `arg:"" optional:"" help:"Only parameters below this path."`
	common
}

// Run lists the parameters.
func (c *parameterList) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Connect(ctx, std)
	if err != nil {
		return err
	}
	all, err := describeParameters(ctx, client, "Path", "Recursive", strings.Fields(c.Path)...)
	if err != nil {
		return err
	}
	rows := [][]string{{"NAME", "TYPE", "KEY", "VERSION", "CHANGED"}}
	for _, p := range all {
		rows = append(rows, []string{p.Name, p.Type, cmp.Or(p.Key, "-"), strconv.Itoa(p.Version), p.Changed.String()})
	}
	if !c.JSON {
		std.SortByName(rows, 0)
		std.ShowNames(ctx, client, rows, slices.Index(rows[0], "KEY"))
	}
	return c.List(std, input{"parameters": all}, rows)
}

type parameterDelete struct {
	cli.Confirmation
	oneParameter
}

// Run deletes the parameter.
func (c *parameterDelete) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Connect(ctx, std)
	if err != nil {
		return err
	}
	if err := c.Ask(std, fmt.Sprintf("The parameter %q and all its versions will be destroyed. There is no recovery window.", c.Name)); err != nil {
		return err
	}
	if err := client.Call(ctx, "ssm:DeleteParameter", input{"Name": c.Name}, nil); err != nil {
		return fmt.Errorf("deleting the parameter %q: %w", c.Name, err)
	}
	return c.Report(std, stored{Name: c.Name}, "Deleted %s.", c.Name)
}
