package rows

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws/arn"
)

// keyEntry is the entry of the encryption context in which AWS's hierarchical keyring records a branch key's
// KMS key. The keyring decrypts only with that key, so the entry must agree with the ciphertext.
const keyEntry = "kms-arn"

// checkingContextKey fails the rows that are done, or would be rewrapped, under another key than their context
// names. It judges the result, because only the service can say which key a row has.
func checkingContextKey(handle handler) handler {
	return func(ctx context.Context, r *row) result {
		res := handle(ctx, r)
		isSettled := res.done || res.rewrapped != nil
		wanted := cmp.Or(res.newKey, res.key)
		if !isSettled || r.contextKey == "" || mayName(r.contextKey, wanted) {
			return res
		}
		return result{key: res.key, err: fmt.Errorf("its context has the %s %.200q, so its application cannot read it under %s: "+
			"encrypt it again with that ARN in the context, and update the stored %[1]s", keyEntry, r.contextKey, wanted)}
	}
}

// mayName reports whether an application can reach a key by a name: its ARN or ID, the ARN of the same
// multi-Region key in another Region, or an alias, which can move.
func mayName(name, keyARN string) bool {
	if name == keyARN || name == idOf(keyARN) || strings.HasPrefix(name, "alias/") {
		return true
	}
	named, err := arn.Parse(name)
	if err != nil {
		return false
	}
	if strings.HasPrefix(named.Resource, "key/mrk-") {
		named.Region = regionOf(keyARN)
	}
	return named.String() == keyARN || strings.HasPrefix(named.Resource, "alias/")
}
