package main

import (
	"context"
	"errors"
	"strings"
)

var errNotConfirmed = errors.New("not confirmed")

// question is what the user must agree to.
type question struct {
	action string // such as "restore SNAPSHOT"
	loss   string
	// warnings are full sentences.
	warnings []string
	// name, if set, must be typed instead of yes, even with --yes. noun says what it names.
	name, noun string
}

// checkCanConfirm fails if nobody could answer a confirmation.
func (c *cluster) checkCanConfirm() error {
	if c.options.yes || c.user.isTerminal {
		return nil
	}
	return withHints("this command needs a confirmation, but its input is not a terminal. Nothing was changed",
		"run it in a terminal, or pass --yes")
}

// confirm returns errNotConfirmed unless the user agrees.
func (c *cluster) confirm(ctx context.Context, q question) error {
	if err := c.checkCanConfirm(); err != nil {
		return err
	}
	c.user.say("\n  context      %s\n  namespace    %s\n  StatefulSet  %s\n  action       %s\n  lost         %s\n",
		c.contextName, c.set.Namespace, c.set.Name, q.action, q.loss)
	for _, warning := range q.warnings {
		c.user.warn("%s\n", strings.TrimSpace(warning))
	}
	prompt, expected := "Type yes to continue", "yes"
	if q.name != "" {
		prompt, expected = "Type the name of the "+q.noun+" to continue", q.name
	} else if c.options.yes {
		return nil
	}
	answer, err := c.user.ask(ctx, prompt)
	if err != nil {
		return err
	}
	if answer != expected {
		return errNotConfirmed
	}
	return nil
}
