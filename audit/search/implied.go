package search

import (
	"math"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// The records of a block with many different keys fill its filter, so that one block in 500 seems to
// have any given name. A search for a key's ARN therefore also asks for the key's ID. An alias implies
// nothing, because secrets and roles can have the same name.

var (
	valueCalls = Condition{EventSource, []string{SourceSecrets, SourceParameters}}
	refusals   = Condition{Refused, []string{"true"}}
	// parameterLists are the calls that succeed even if a name in the request is invalid.
	parameterLists = Condition{EventName, []string{"GetParameters", "DeleteParameters"}}
)

// impliedBlocks returns the blocks that have the other values of an event with this resource name.
func impliedBlocks(name string, page func(number int) *page) uint64 {
	arn, _ := awstypes.ParseARN(name)
	id := shortName([]byte(name))
	if arn.Service != "kms" || !strings.HasPrefix(arn.Resource, "key/") || len(id) == 0 {
		return math.MaxUint64
	}
	at := slotOf(ResourceName, id)
	// A request that mistakes a key's ARN for the name of a secret or parameter is indexed without the ID.
	invalidNames := valueCalls.blocks(page) & (refusals.blocks(page) | parameterLists.blocks(page))
	return page(at.page).blocks(at) | invalidNames
}
