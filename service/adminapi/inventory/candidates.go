package inventory

import (
	"iter"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/wire/admin"
)

// maxAliasCandidates bounds the aliases that each page reads and sorts, instead of examining all keys.
const maxAliasCandidates = 2000

// candidates returns the sorted IDs of the only keys that can match, if an index has them.
func (k *reader) candidates(in *admin.ListKeyInventoryRequest) (ids []string, ok bool) {
	r := k.r
	switch {
	case in.UnfinishedFor != nil:
		return r.View.UnfinishedKeys(r.Principal.Account, r.Region, *in.UnfinishedFor), true
	case in.AliasPrefix == nil || !k.mayAliases:
		return nil, false
	}
	aliases, _ := r.View.ListAliases(r.Principal.Account, r.Region, justBefore(*in.AliasPrefix), maxAliasCandidates+1)
	for _, alias := range aliases {
		if strings.HasPrefix(alias.Name, *in.AliasPrefix) {
			ids = append(ids, alias.KeyID)
		}
	}
	if len(ids) > maxAliasCandidates {
		return nil, false
	}
	slices.Sort(ids)
	return slices.Compact(ids), true
}

// blocksAfter is like reader.idsAfter, for sorted IDs.
func blocksAfter(ids []string, after string) iter.Seq[[]string] {
	first, _ := slices.BinarySearch(ids, after+"\x00")
	return slices.Chunk(ids[first:], blockSize)
}
