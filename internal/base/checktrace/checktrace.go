// Package checktrace lets a caller of package seed trace the progress of a snapshot's database check.
// The hook is carried in a context, as in net/http/httptrace, because it is not part of seed's public
// API.
package checktrace

import "context"

type hookKey struct{}

// With returns a context in which a check calls hook before each of its reads. Hooks that ctx already
// contains are called first.
func With(ctx context.Context, hook func()) context.Context {
	outer := Hook(ctx)
	return context.WithValue(ctx, hookKey{}, func() {
		outer()
		hook()
	})
}

// Hook returns a function that calls all hooks in ctx. It is never nil.
func Hook(ctx context.Context) func() {
	if hook, ok := ctx.Value(hookKey{}).(func()); ok {
		return hook
	}
	return func() {}
}
