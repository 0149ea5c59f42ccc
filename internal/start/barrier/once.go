package barrier

import (
	"context"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/start/peertls"
)

// Prober asks peers once, and does not listen for their requests.
type Prober struct {
	TLS     peertls.Config
	Dial    DialFunc // nil means the system's resolver and dialer
	Log     *zap.Logger
	Lookups Lookups
}

// Round asks all members of a plan, as a Barrier in the given state would. It fails only if the
// certificates cannot be read.
func (p Prober) Round(ctx context.Context, as Start) (View, error) {
	b, err := New(Config{Start: as, TLS: p.TLS, Dial: p.Dial, Lookups: p.Lookups, Log: p.Log})
	if err != nil {
		return View{}, err
	}
	defer b.Close()
	return b.Round(ctx), nil
}

// AskEtcdFunc returns a function that is Barrier.AskEtcd.
func (p Prober) AskEtcdFunc() (func(context.Context, []string, Question) EtcdAnswer, error) {
	b, err := New(Config{TLS: p.TLS, Dial: p.Dial, Lookups: p.Lookups, Log: p.Log})
	if err != nil {
		return nil, err
	}
	return b.AskEtcd, nil
}
