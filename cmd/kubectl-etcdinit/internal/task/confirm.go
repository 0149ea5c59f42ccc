package task

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"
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

// Prompter asks the user to confirm a step.
type Prompter struct {
	cluster *kube.Cluster
	yes     bool // the value of --yes
}

// NewPrompter returns a prompter. yes answers each question that does not ask for a name.
func NewPrompter(c *kube.Cluster, yes bool) *Prompter { return &Prompter{cluster: c, yes: yes} }

// CheckCanConfirm fails if nobody could answer a confirmation.
func (p *Prompter) CheckCanConfirm() error {
	if p.yes || p.cluster.User.IsTerminal {
		return nil
	}
	return console.WithHints("this command needs a confirmation, but its input is not a terminal. Nothing was changed",
		"run it in a terminal, or pass --yes")
}

// Confirm returns ErrNotConfirmed unless the user agrees.
func (p *Prompter) Confirm(ctx context.Context, q Question) error {
	if err := p.show(q); err != nil {
		return err
	}
	prompt, expected := "Type the name of the "+q.Noun+" to continue", sortedWords(q.Name)
	switch {
	case len(expected) > 1:
		prompt = claimsPrompt
	case len(expected) == 1:
	case p.yes:
		return nil
	default:
		prompt, expected = "Type yes to continue", []string{"yes"}
	}
	answer, err := p.askWords(ctx, prompt)
	if err == nil && !slices.Equal(answer, expected) {
		return ErrNotConfirmed
	}
	return err
}

// show prints a question without its prompt. It fails if nobody could answer.
func (p *Prompter) show(q Question) error {
	if err := p.CheckCanConfirm(); err != nil {
		return err
	}
	p.cluster.User.Say("\n  context      %s\n  namespace    %s\n  StatefulSet  %s\n  action       %s\n  lost         %s\n",
		p.cluster.ContextName, p.cluster.Set.Namespace, p.cluster.Set.Name, q.Action, q.Loss)
	for _, warning := range q.Warnings {
		p.cluster.User.Warn("%s\n", strings.TrimSpace(warning))
	}
	return nil
}

func (p *Prompter) askWords(ctx context.Context, prompt string) ([]string, error) {
	answer, err := p.cluster.User.Ask(ctx, prompt)
	return sortedWords(answer), err
}

// sortedWords splits a list at spaces and commas.
func sortedWords(list string) []string {
	return slices.Sorted(slices.Values(strings.Fields(strings.ReplaceAll(list, ",", " "))))
}
