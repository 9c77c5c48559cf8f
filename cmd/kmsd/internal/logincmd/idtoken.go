package logincmd

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"golang.org/x/oauth2"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// An idToken comes straight from the token endpoint. The cluster verifies its signature.
type idToken struct {
	text        string
	claims      map[string]any
	groupsClaim string
	groups      []string // the cluster's answer replaces them, once it has listed the teams
}

// idToken returns a response's ID token, if it is from this provider and for this client.
func (p *provider) idToken(response *oauth2.Token) (*idToken, error) {
	text, _ := response.Extra("id_token").(string)
	if text == "" {
		return nil, errors.New("the identity provider returned no ID token")
	}
	parts := strings.Split(text, ".")
	if len(parts) != 3 {
		return nil, errors.New("the ID token is encrypted or malformed")
	}
	t := &idToken{text: text, groupsClaim: p.GroupsClaim}
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err == nil {
		err = json.Unmarshal(payload, &t.claims)
	}
	if err != nil {
		return nil, errors.New("the ID token is malformed")
	}
	if t.claim("iss") != p.Issuer || !slices.Contains(stringList(t.claims["aud"]), p.Client) {
		return nil, errors.New("the ID token is from another issuer or for another client")
	}
	t.groups = stringList(findClaim(t.claims, t.groupsClaim))
	return t, nil
}

func (t *idToken) claim(name string) string {
	text, _ := t.claims[name].(string)
	return text
}

// stringList returns a claim that is a string or an array of strings, and otherwise nil.
func stringList(claim any) (texts []string) {
	switch value := claim.(type) {
	case string:
		return []string{value}
	case []any:
		for _, member := range value {
			text, ok := member.(string)
			if !ok {
				return nil
			}
			texts = append(texts, text)
		}
	}
	return texts
}

// sessionName returns the name that the console would give the session.
func (t *idToken) sessionName() string {
	return awstypes.SessionNameFor(cmp.Or(t.claim("email"), t.claim("preferred_username"), t.claim("sub")))
}
