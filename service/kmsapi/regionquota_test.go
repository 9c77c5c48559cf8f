package kmsapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestInventedRegionsAreLimited(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	const setting = `"SettingId":"/ssm/parameter-store/high-throughput-enabled"`
	in := func(n int) testkit.Caller { return testkit.Root.In(fmt.Sprintf("xx-%c-%d", 'a'+n/9, 1+n%9)) }
	update := func(who testkit.Caller) testkit.Answer {
		return s.Raw(t, who, "ssm", "UpdateServiceSetting", `{`+setting+`,"SettingValue":"true"}`)
	}
	accepted := func(a testkit.Answer) {
		t.Helper()
		if a.Refusal != nil {
			t.Fatal(a.Refusal)
		}
	}
	s.NewKeyOf(t, in(0))
	for n := 1; n < 200; n++ {
		accepted(update(in(n)))
	}
	primary := s.Must(t, "CreateKey", obj{"MultiRegion": true})["KeyMetadata"].(obj)["KeyId"]
	s.MustAs(t, in(200), "DescribeKey", obj{"KeyId": "alias/aws/ssm"}) // a managed key opens no Region
	for record, a := range map[string]testkit.Answer{
		"setting":   update(in(200)),
		"key":       s.Call(t, in(200), "CreateKey", obj{}),
		"replica":   s.Call(t, testkit.Root, "ReplicateKey", obj{"KeyId": primary, "ReplicaRegion": "xx-new-1"}),
		"key store": s.Raw(t, in(200), "kms", "CreateCustomKeyStore", toCreateStore),
	} {
		if a.Refusal == nil || !strings.Contains(a.Refusal.Message, "in 200 Regions") {
			t.Errorf("a %s in one more Region: %v", record, a.Refusal)
		}
	}
	for _, who := range []testkit.Caller{in(0), in(1), testkit.Root.In("eu-west-3"), testkit.Other.In("xx-new-1")} {
		accepted(update(who))
	}
	accepted(s.Raw(t, in(1), "ssm", "ResetServiceSetting", `{`+setting+`}`))
	accepted(update(in(200)))
}
