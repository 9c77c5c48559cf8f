package httpapi

import (
	"net/http"

	"github.com/gorilla/mux"

	"github.com/kmsd/kmsd/wire/admin"
)

// URLMembers is urlMembers for RemoveMember, which has a path variable and a boolean.
func URLMembers(r *http.Request, id string) ([]byte, bool) {
	return urlMembers(mux.SetURLVars(r, map[string]string{"memberId": id}), admin.RemoveMember.Declaration)
}
