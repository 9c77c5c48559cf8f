package admincmd

import (
	"fmt"
	"testing"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

func TestKeyRowsNameOnlyWhatDiffers(t *testing.T) {
	t.Parallel()
	const own, other = "111122223333", "444455556666"
	east, west := awstypes.KeyARN("us-east-1", own, "e"), awstypes.KeyARN("us-west-2", own, "w")
	shop := admin.Usage{AccountID: own, KeyARN: east, Cost: 1.5, Requests: admin.Requests{Plain: 1, RSA2048: 2, Asymmetric: 4, DataKeyPairECC: 8, DataKeyPairRSA: 16}}
	keyless := admin.Usage{AccountID: own, Requests: admin.Requests{Secrets: 1, Parameters: 2}}
	for want, list := range map[string][]admin.Usage{
		"[[KEY CALLS COST]]": nil,
		"[[KEY CALLS COST] [(no key) 3 0.00] [shop 31 1.50]]":                                               {keyless, shop},
		"[[REGION KEY CALLS COST] [us-east-1 shop 31 1.50] [us-west-2 w 0 0.00]]":                           {{AccountID: own, KeyARN: west}, shop},
		"[[ACCOUNT KEY CALLS COST] [111122223333 shop 31 1.50] [444455556666 shop of 111122223333 0 0.00]]": {shop, {AccountID: other, KeyARN: east}},
	} {
		if got := fmt.Sprint(keyRows(list, map[string]string{east: "alias/shop"})); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
