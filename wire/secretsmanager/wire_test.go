package secretsmanager_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/wire/secretsmanager"
)

func TestMapOfLists(t *testing.T) {
	t.Parallel()
	out := secretsmanager.DescribeSecretResponse{VersionIdsToStages: map[string][]string{"b{": {"x", "y"}, `a"`: {}, "c": nil}}
	if got := string(out.AppendJSON(nil)); got != `{"VersionIdsToStages":{"a\"":[],"b{":["x","y"]}}` {
		t.Errorf("got %s", got)
	}
}

func TestLongIntegers(t *testing.T) {
	t.Parallel()
	var deletion secretsmanager.DeleteSecretRequest
	if err := deletion.Decode([]byte(`{"SecretId":"s","RecoveryWindowInDays":4294967303}`)); err != nil || *deletion.RecoveryWindowInDays != 1<<32+7 {
		t.Errorf("got %+v, %v", deletion, err)
	}
	var password secretsmanager.GetRandomPasswordRequest
	if err := password.Decode([]byte(`{"PasswordLength":4097}`)); err == nil || !strings.Contains(err.Error(), "less than or equal to 4096") {
		t.Errorf("got %v", err)
	}
}

func TestValuesNeverPrint(t *testing.T) {
	t.Parallel()
	var in secretsmanager.PutSecretValueRequest
	err := in.Decode([]byte(`{"SecretId":"s","SecretString":"` + strings.Repeat("hidden", 11000) + `"}`))
	if err == nil || strings.Contains(err.Error(), "hidden") {
		t.Errorf("got %.200v", err)
	}
	if err := in.Decode([]byte(`{"SecretId":"s","SecretString":"hidden"}`)); err != nil || strings.Contains(fmt.Sprint(*in.SecretString), "hidden") {
		t.Errorf("got %v, %v", in, err)
	}
}
