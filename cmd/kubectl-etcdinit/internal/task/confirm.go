package task

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
)

const claimsPrompt = "Type the names of the PVCs to delete"

// ErrNotConfirmed means that the user has not agreed.
var ErrNotConfirmed = errors.New("not confirmed")

// Question is what the user must agree to.
type Question struct {
	Action string // such as "restore SNAPSHOT"
	Loss   string
	// Warnings are full sentences.
	Warnings []string
	// Name, if set, must be typed instead of yes, even with --yes. Noun says what it names. Several PVCs are separated by spaces.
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
	if err := r.show(q); err != nil {
		return err
	}
	prompt, expected := "Type the name of the "+q.Noun+" to continue", sortedWords(q.Name)
	switch {
	case len(expected) > 1:
		prompt = claimsPrompt
	case len(expected) == 1:
	case r.yes:
		return nil
	default:
		prompt, expected = "Type yes to continue", []string{"yes"}
	}
	answer, err := r.askWords(ctx, prompt)
	if err == nil && !slices.Equal(answer, expected) {
		return ErrNotConfirmed
	}
	return err
}

// show prints a question without its prompt. It fails if nobody could answer.
func (r *Runner) show(q Question) error {
	if err := r.CheckCanConfirm(); err != nil {
		return err
	}
	r.user.Say("\n  context      %s\n  namespace    %s\n  StatefulSet  %s\n  action       %s\n  lost         %s\n",
		r.cluster.ContextName, r.cluster.Set.Namespace, r.cluster.Set.Name, q.Action, q.Loss)
	for _, warning := range q.Warnings {
		r.user.Warn("%s\n", strings.TrimSpace(warning))
	}
	return nil
}

func (r *Runner) askWords(ctx context.Context, prompt string) ([]string, error) {
	answer, err := r.user.Ask(ctx, prompt)
	return sortedWords(answer), err
}

// sortedWords splits a list at spaces and commas.
func sortedWords(list string) []string {
	return slices.Sorted(slices.Values(strings.Fields(strings.ReplaceAll(list, ",", " "))))
}
