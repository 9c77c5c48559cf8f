package admin_test

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/kmsd/kmsd/wire/admin"
)

func FuzzRequests(f *testing.F) {
	for _, op := range admin.Operations {
		for name := range members(op.Request) {
			for _, value := range []string{`"111122223333"`, `["https://example.com"]`, `1`, `true`} {
				f.Add(fmt.Appendf(nil, `{%q:%s}`, name, value))
			}
		}
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		for _, op := range admin.Operations {
			request := reflect.New(op.Request).Interface()
			err := admin.Decode(body, request)
			if err == nil {
				continue
			}
			wantKind(t, err)
			if !reflect.ValueOf(request).Elem().IsZero() {
				t.Errorf("refused and kept: %#v", request)
			}
		}
	})
}
