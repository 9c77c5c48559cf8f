package inventory

import (
	"context"
	"strings"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	// nameCallsPerSecond limits each operation for an account, on each node.
	nameCallsPerSecond = 50
	// maxNameLookups bounds a call that finds only deleted secrets.
	maxNameLookups = 50_000
	// lastByte sorts after every character of a name.
	lastByte = "\xff"
)

// A nextName returns the first name that follows a position in its index, or "" after the last one.
type nextName func(r *service.Request, after string) (name string, deleted bool)

func namesOperation(declared admin.Op[admin.ListNamesRequest, admin.ListNamesResponse], action string, next nextName) *service.Operation {
	return service.Op[admin.ListNamesRequest, admin.ListNamesResponse]{
		Identity: action, Rate: nameCallsPerSecond, Searches: true,
		Params: func(in *admin.ListNamesRequest, p *audit.Params) {
			p.OptString("prefix", in.Prefix)
			p.OptBool("deleted", in.Deleted)
		},
		Read: func(_ context.Context, r *service.Request, in *admin.ListNamesRequest) (*admin.ListNamesResponse, error) {
			if err := checkList(r, action); err != nil {
				return nil, err
			}
			position := func(name string) string { return name }
			if declared.Declaration == admin.ListParameterNames.Declaration {
				position = func(name string) string { return strings.TrimPrefix(name, "/") }
			}
			return listNames(r, in, next, position), nil
		},
	}.Serve(declared)
}

// listNames needs one lookup for each name that it returns, because it continues after the end of a folder.
func listNames(r *service.Request, in *admin.ListNamesRequest, next nextName, position func(name string) string) *admin.ListNamesResponse {
	out := &admin.ListNamesResponse{Names: []string{}}
	prefix := position(valueOr(in.Prefix, ""))
	after := justBefore(prefix)
	for range maxNameLookups {
		name, deleted := next(r, after)
		after = position(name)
		rest, matches := strings.CutPrefix(after, prefix)
		if name == "" || !matches {
			return out
		}
		if deleted && !valueOr(in.Deleted, false) {
			continue
		}
		if len(out.Names) == admin.MaxNames {
			break
		}
		if _, below, isFolder := strings.Cut(rest, "/"); isFolder {
			name = strings.TrimSuffix(name, below)
			after = position(name) + lastByte
		}
		out.Names = append(out.Names, name)
	}
	out.More = true
	return out
}

// justBefore returns a position between a text and all names that sort before it.
func justBefore(text string) string {
	if text == "" {
		return ""
	}
	last := len(text) - 1
	return text[:last] + string([]byte{text[last] - 1}) + lastByte
}

func nextAlias(r *service.Request, after string) (name string, deleted bool) {
	if aliases, _ := r.View.ListAliases(r.Principal.Account, r.Region, after, 1); len(aliases) > 0 {
		return aliases[0].Name, false
	}
	return "", false
}

func nextSecret(r *service.Request, after string) (name string, deleted bool) {
	for _, s := range r.View.Secrets(r.Principal.Account, r.Region, fsm.SecretsByName, after+"\x00", false) {
		return s.Name, s.Deleted != 0
	}
	return "", false
}

func nextParameter(r *service.Request, after string) (name string, deleted bool) {
	for p := range r.View.Parameters(r.Principal.Account, r.Region, "", after) {
		return p.Name, false
	}
	return "", false
}
