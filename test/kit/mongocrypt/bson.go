// Package mongocrypt drives the real libmongocrypt as a MongoDB driver does. Its client needs the
// build tag "slow". It is not part of the product.
package mongocrypt

import "encoding/binary"

// BSON encodes a document of strings and documents.
func BSON(document map[string]any) []byte {
	const stringType, documentType = "\x02", "\x03"
	out := make([]byte, 4)
	for name, value := range document {
		if text, ok := value.(string); ok {
			out = append(out, stringType+name+"\x00"...)
			out = binary.LittleEndian.AppendUint32(out, uint32(len(text)+1))
			out = append(out, text+"\x00"...)
		} else {
			out = append(out, documentType+name+"\x00"...)
			out = append(out, BSON(value.(map[string]any))...)
		}
	}
	out = append(out, 0)
	binary.LittleEndian.PutUint32(out, uint32(len(out)))
	return out
}
