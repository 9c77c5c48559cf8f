package clients_test

import (
	"context"
	"encoding/json"
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/secretsmanager"
	"github.com/aws/aws-sdk-go-v2/service/ssm"
	"github.com/aws/smithy-go"
)

// defaultConfig leaves everything but the endpoint, Region and credentials at the SDK's defaults.
func defaultConfig(endpoint, region string) aws.Config {
	return aws.Config{
		BaseEndpoint: &endpoint, Region: region,
		Credentials: credentials.NewStaticCredentialsProvider(dev.accessKeyID, dev.secret, ""),
	}
}

// goProgramIn returns the equivalent of program.do for the SDK for Go.
func goProgramIn(region string) func(*testing.T, call) reply {
	return func(t *testing.T, c call) reply {
		cfg := defaultConfig(c.Endpoint, region)
		cfg.RetryMaxAttempts = 10
		var client any = ssm.NewFromConfig(cfg)
		if c.Service == "secretsmanager" {
			client = secretsmanager.NewFromConfig(cfg)
		}
		r, err := callGo(t.Context(), reflect.ValueOf(client), c)
		if api, ok := errors.AsType[smithy.APIError](err); ok {
			r.Refusal = &refusal{Type: reflect.TypeOf(api).Elem().Name(), Code: api.ErrorCode(), Message: api.ErrorMessage()}
		} else if err != nil {
			t.Fatalf("%s failed: %v", c.Operation, err)
		}
		return r
	}
}

var goPaginators = map[string]any{
	"BatchGetSecretValue":  secretsmanager.NewBatchGetSecretValuePaginator,
	"ListSecrets":          secretsmanager.NewListSecretsPaginator,
	"ListSecretVersionIds": secretsmanager.NewListSecretVersionIdsPaginator,
	"DescribeParameters":   ssm.NewDescribeParametersPaginator,
	"GetParameterHistory":  ssm.NewGetParameterHistoryPaginator,
	"GetParametersByPath":  ssm.NewGetParametersByPathPaginator,
	"GetResourcePolicies":  ssm.NewGetResourcePoliciesPaginator,
}

func callGo(ctx context.Context, client reflect.Value, c call) (r reply, err error) {
	method := client.MethodByName(c.Operation)
	input := reflect.New(method.Type().In(1).Elem())
	if err := fillInput(input.Interface(), c); err != nil {
		return r, err
	}
	if c.Paginate == 0 {
		r.Result, err = goResult(method.Call([]reflect.Value{reflect.ValueOf(ctx), input}))
		return r, err
	}
	paginator := reflect.ValueOf(goPaginators[c.Operation]).Call([]reflect.Value{client, input})[0]
	for err == nil && paginator.MethodByName("HasMorePages").Call(nil)[0].Bool() {
		var page object
		page, err = goResult(paginator.MethodByName("NextPage").Call([]reflect.Value{reflect.ValueOf(ctx)}))
		r.Pages = append(r.Pages, page)
	}
	return r, err
}

func fillInput(input any, c call) error {
	params := object{}
	for name, value := range c.Params {
		params[name] = value
		if member, ok := value.(object); ok && member["$bytes"] != nil {
			params[name] = member["$bytes"]
		}
	}
	if c.Paginate > 0 {
		params["MaxResults"] = c.Paginate
	}
	text, err := json.Marshal(params)
	return errors.Join(err, json.Unmarshal(text, input))
}

func goResult(results []reflect.Value) (object, error) {
	if err, failed := results[1].Interface().(error); failed {
		return nil, err
	}
	return packGo(results[0]).(object), nil
}

// packGo converts an output of the SDK to the form in which the programs report theirs.
func packGo(v reflect.Value) any {
	if v.IsZero() && v.Kind() != reflect.Bool && v.Kind() != reflect.Struct && !v.CanInt() {
		return nil
	}
	v = reflect.Indirect(v)
	switch value := v.Interface().(type) {
	case time.Time:
		return object{"$time": float64(value.UnixMilli()) / 1000}
	case []byte:
		return packed(value)
	case bool:
		return value
	}
	switch v.Kind() {
	case reflect.Struct, reflect.Map:
		return packMembers(v)
	case reflect.Slice:
		list := []any{}
		for _, element := range v.Seq2() {
			list = append(list, packGo(element))
		}
		return list
	case reflect.String:
		return v.String()
	}
	return float64(v.Int())
}

func packMembers(v reflect.Value) object {
	members := object{}
	if v.Kind() == reflect.Map {
		for key, value := range v.Seq2() {
			members[key.String()] = packGo(value)
		}
		return members
	}
	for field, value := range v.Fields() {
		if field.IsExported() && field.Name != "ResultMetadata" {
			members[field.Name] = packGo(value)
		}
	}
	return members
}
