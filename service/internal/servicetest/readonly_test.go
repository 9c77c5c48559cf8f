package servicetest_test

import (
	"testing"

	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestCallsSayWhetherTheyAreReadOnly(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	for op, want := range map[string]bool{"ListKeys": true, "CreateKey": false} {
		session, err := s.Service.Open(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		_, who, _ := session.Secret(testkit.Root.AccessKey, "")
		call := &service.Call{Service: "kms", Operation: op, Body: []byte(`{}`), Region: testkit.Region, Principal: who, RequestID: service.NewUUID()}
		if _, err := session.Do(t.Context(), call); err != nil || call.ReadOnly != want {
			t.Errorf("%s: got %t, %v", op, call.ReadOnly, err)
		}
	}
}
