package maps

import (
	"internal/abi"
	"unsafe"
)

// simByAddress reports whether the hash of a key may depend on an address, which differs between
// runs.
func simByAddress(typ *abi.MapType) bool {
	kind := typ.Key.Kind()
	return kind == abi.Pointer || kind == abi.Chan || kind == abi.Interface
}

// simHash gives all such keys the same hash. Their order then depends only on the map's history.
func simHash(typ *abi.MapType, key unsafe.Pointer, seed uintptr) uintptr {
	if simByAddress(typ) {
		return seed
	}
	return typ.Hasher(key, seed)
}

// simCheckSplit ends the run if a table is full of keys that no split can separate.
func simCheckSplit(typ *abi.MapType) {
	if simByAddress(typ) {
		fatal("the simulator supports at most 896 pointers as keys of a map")
	}
}
