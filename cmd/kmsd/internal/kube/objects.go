package kube

import (
	"context"
	"net/http"
	"net/url"
)

// Metadata is the part of ObjectMeta that kmsd uses.
type Metadata struct {
	Name              string `json:"name,omitempty"`
	UID               string `json:"uid,omitempty"`
	ResourceVersion   string `json:"resourceVersion,omitempty"`
	DeletionTimestamp string `json:"deletionTimestamp,omitempty"`
}

// A ConfigMap is a core/v1 ConfigMap.
type ConfigMap struct {
	Metadata Metadata          `json:"metadata"`
	Data     map[string]string `json:"data"`
}

type secret struct {
	Metadata  Metadata          `json:"metadata"`
	Immutable bool              `json:"immutable"`
	Data      map[string][]byte `json:"data"`
}

func (c *Client) collection(resource string) string {
	return "/api/v1/namespaces/" + c.namespace + "/" + resource
}

func (c *Client) object(resource, name string) string {
	return c.collection(resource) + "/" + url.PathEscape(name)
}

// ConfigMap returns a ConfigMap, or ErrNotFound.
func (c *Client) ConfigMap(ctx context.Context, name string) (*ConfigMap, error) {
	out := new(ConfigMap)
	if err := c.do(ctx, http.MethodGet, c.object("configmaps", name), nil, out); err != nil {
		return nil, err
	}
	return out, nil
}

// CreateConfigMap creates a ConfigMap, or returns ErrConflict if it exists.
func (c *Client) CreateConfigMap(ctx context.Context, name string, data map[string]string) error {
	return c.do(ctx, http.MethodPost, c.collection("configmaps"), ConfigMap{Metadata{Name: name}, data}, nil)
}

// UpdateConfigMap sets some keys and removes others. It returns ErrConflict if the ConfigMap has
// changed since old was read.
func (c *Client) UpdateConfigMap(ctx context.Context, old *ConfigMap, set map[string]string, remove ...string) error {
	data := map[string]any{}
	for key, value := range set {
		data[key] = value
	}
	for _, key := range remove {
		data[key] = nil
	}
	patch := map[string]any{"metadata": Metadata{ResourceVersion: old.Metadata.ResourceVersion}, "data": data}
	return c.do(ctx, http.MethodPatch, c.object("configmaps", old.Metadata.Name), patch, nil)
}

// Secret returns a Secret's data, or ErrNotFound.
func (c *Client) Secret(ctx context.Context, name string) (map[string][]byte, error) {
	var out secret
	err := c.do(ctx, http.MethodGet, c.object("secrets", name), nil, &out)
	return out.Data, err
}

// CreateSecret creates an immutable Secret, or returns ErrConflict if it exists.
func (c *Client) CreateSecret(ctx context.Context, name string, data map[string][]byte) error {
	return c.do(ctx, http.MethodPost, c.collection("secrets"), secret{Metadata{Name: name}, true, data}, nil)
}

// pod returns a pod's metadata, or ErrNotFound.
func (c *Client) pod(ctx context.Context, name string) (Metadata, error) {
	var out struct{ Metadata Metadata }
	err := c.do(ctx, http.MethodGet, c.object("pods", name), nil, &out)
	return out.Metadata, err
}

// Replicas returns the number of pods that a StatefulSet should have.
func (c *Client) Replicas(ctx context.Context, name string) (int, error) {
	var out struct{ Spec struct{ Replicas int } }
	err := c.do(ctx, http.MethodGet, "/apis/apps/v1/namespaces/"+c.namespace+"/statefulsets/"+url.PathEscape(name), nil, &out)
	return out.Spec.Replicas, err
}
