package task

import (
	"context"
	"errors"
	"strings"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
)

// ErrNotConfirmed means that the user has not agreed.
var ErrNotConfirmed = errors.New("not confirmed")

// Question is what the user must agree to.
type Question struct {
	Action string // such as "restore SNAPSHOT"
	Loss   string
	// Warnings are full sentences.
	Warnings []string
	// Name, if set, must be typed instead of yes, even with --yes. Noun says what it names.
	Name, Noun string
}

// CheckCanConfirm fails if nobody could answer a confirmation.
func (r *Runner) CheckCanConfirm() error {
	if r.yes || r.user.IsTerminal {
		return nil
	}
	return console.WithHints("this command needs a confirmation, but its input is not a terminal. Nothing was changed",
		"run it in a terminal, or pass --yes")
}

// Confirm returns ErrNotConfirmed unless the user agrees.
func (r *Runner) Confirm(ctx context.Context, q Question) error {
	if err := r.CheckCanConfirm(); err != nil {
		return err
	}
	r.user.Say("\n  context      %s\n  namespace    %s\n  StatefulSet  %s\n  action       %s\n  lost         %s\n",
		r.cluster.ContextName, r.cluster.Set.Namespace, r.cluster.Set.Name, q.Action, q.Loss)
	for _, warning := range q.Warnings {
		r.user.Warn("%s\n", strings.TrimSpace(warning))
	}
	prompt, expected := "Type yes to continue", "yes"
	if q.Name != "" {
		prompt, expected = "Type the name of the "+q.Noun+" to continue", q.Name
	} else if r.yes {
		return nil
	}
	answer, err := r.user.Ask(ctx, prompt)
	if err != nil {
		return err
	}
	if answer != expected {
		return ErrNotConfirmed
	}
	return nil
}
