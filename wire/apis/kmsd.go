package apis

import "github.com/kmsd/kmsd/wire/admin"

// Kmsd describes kmsd's admin API. Its routes are in package httpapi, and its actions in the
// operation descriptors of service/adminapi.
var Kmsd = &Service{
	Name: admin.ServiceName, Title: "kmsd", Scope: AnyRegion, Protocol: Admin,
	ConditionKeys: []string{"AppShare", "PrincipalGroupIds", "SignedByAccessKey"}, MultivaluedKeys: []string{"PrincipalGroupIds"},
}
