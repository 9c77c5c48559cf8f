package service

import "context"

// Deprecated: Use ValuesIgnoringCase.
func Spelled[T any](list []T, name string, pair func(*T) (name, value string)) (values []string) {
	return ValuesIgnoringCase(list, name, pair)
}

// Deprecated: Use IsUsable.
func (r *Request) Works(key *Key) bool { return r.IsUsable(key) }

// Deprecated: Use UseSlowPool.
func (r *Request) Slowly(ctx context.Context) error { return r.UseSlowPool(ctx) }

// Deprecated: Use WithoutSlot.
func (r *Request) Aside(ctx context.Context, wait func(context.Context) error) error {
	return r.WithoutSlot(ctx, wait)
}

// Deprecated: Use Flush.
func (s *Service) HandOver(ctx context.Context) { s.Flush(ctx) }

// Deprecated: Use CrossRegionPermissions.
type Elsewhere = CrossRegionPermissions
