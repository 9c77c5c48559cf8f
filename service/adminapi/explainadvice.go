package adminapi

import (
	"strings"

	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/repair"
)

// showWithAdvice returns an explanation with its repairs, and with the state of a key that cannot be used. resource is
// as the question names it. An allowed call with a usable key costs no further decision.
func showWithAdvice(r *service.Request, e *service.Explanation, resource string) *wire.ExplainResponse {
	out := showExplanation(e)
	mayShare := func(key string, who wire.ShareHolder) bool {
		isApp := who.Kind == wire.HolderApp && !strings.HasPrefix(who.Name, "arn:")
		return r.MayShare(key, isApp)
	}
	out.Repairs = repair.Finder{Resource: resource, MayShare: mayShare}.Find(out)
	onKey := out
	if out.Key != nil {
		onKey = out.Key
	}
	onKey.KeyState = string(r.BlockingKeyState(onKey.Action, onKey.Resource))
	return out
}
