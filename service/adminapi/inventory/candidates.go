package inventory

import (
	"iter"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

// maxAliasCandidates bounds the aliases that each page reads and sorts, instead of examining all keys.
const maxAliasCandidates = 2000

// unfinishedKeys returns the IDs of the keys that can match UnfinishedFor, unless there are too many for one batch. They
// must not be scanned: the caller may be unable to describe them, and could find them by choosing a marker's bounds.
func unfinishedKeys(r *service.Request, alias *string) (ids []string, ok bool) {
	if alias == nil {
		return nil, false
	}
	ids = r.View.UnfinishedKeys(r.Principal.Account, r.Region, *alias)
	return ids, len(ids) <= admin.MaxNamedKeys
}

// candidates returns the sorted IDs of the keys that can match AliasPrefix, if they are few.
func (k *reader) candidates(in *admin.ListKeyInventoryRequest) (ids []string, ok bool) {
	if in.AliasPrefix == nil || !k.mayAliases {
		return nil, false
	}
	r := k.r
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
