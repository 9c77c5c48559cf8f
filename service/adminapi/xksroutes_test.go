package adminapi_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/fakeproxy"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestRoutes(t *testing.T) {
	t.Parallel()
	s, roots := testkit.Start(t), fakeproxy.Start(t).Route().Roots
	set := func(routes string) testkit.Answer {
		return s.Admin(t, testkit.Root, "SetConfig", `{"xksRoutes":[`+routes+`]}`)
	}
	const a = `{"name":"a.example","addresses":["192.0.2.1:443","[2001:db8::1]:1"]`
	b := `{"name":"b.example","addresses":["b:1"],"roots":` + strconv.Quote(roots) + `,"service":"com.amazonaws.vpce.us-east-1.vpce-svc-b"}`
	set(b + "," + a + "}")
	for _, bad := range []string{
		`null`, `{"name":"a.example"}`, `{"name":"https://a","addresses":["a:1"]}`, `{"name":"aa","addresses":["a"]}`, `{"name":"aa","addresses":[":1"]}`, `{"name":"aa","addresses":[null]}`,
		a + `,"name":"twice"}`, a + `,"root":""}`, a + `,"service":"s"}`, a + `,"roots":"\n"}`, a + "}," + a + "}", b + "," + strings.Replace(b, "b.", "c.", 1),
		a + `,"roots":` + strconv.Quote(roots+"-----BEGIN PRIVATE KEY-----\nc2VjcmV0\n") + "}", a + `,"roots":` + strconv.Quote(strings.Repeat(roots, 100)) + "}",
	} {
		if got := set(bad).Refusal; got == nil || got.Code != "ValidationException" && got.Code != "SerializationException" {
			t.Errorf("%.100s: got %v", bad, got)
		}
	}
	if s.CountInAuditLog(t, "c2VjcmV0") > 0 {
		t.Error("a private key is in a record")
	}
	s.Admin(t, testkit.Root, "SetConfig", `{"aliasesPerKey":3}`)
	if got := string(s.Admin(t, testkit.Root, "GetConfig", `{}`).Raw); !strings.Contains(got, `"xksRoutes":[`+a+"},"+b+"]") {
		t.Errorf("got %s", got)
	}
	if set(""); s.Machine.View().Config().Routes != nil {
		t.Error("the routes have not ended")
	}
}
