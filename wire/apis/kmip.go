package apis

import "strings"

// KMIP describes the actions of the KMIP listener, whose operations are in service/kmipapi.
var KMIP = &Service{
	Name: "kmip", Title: "KMIP", Scope: ServedRegions, Protocol: TTLV,
	OtherActions: strings.Fields(`Activate AddAttribute Create CreateKeyPair Decrypt DeleteAttribute Destroy DiscoverVersions Encrypt
		Get GetAttributeList GetAttributes Locate ModifyAttribute Query Register Revoke`),
}
