package app

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// flagErrors has, by the flag's name, the error of each lenient flag whose value cannot be parsed.
type flagErrors map[string]error

// err joins the errors. It is nil if all values are valid.
func (w flagErrors) err() error {
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(w)) {
		errs = append(errs, w[name])
	}
	return errors.Join(errs...)
}

// documentedFlag is what the help needs of a flag.
type documentedFlag interface {
	cli.DocGenerationFlag
	cli.CategorizableFlag
}

// lenientFlag is a typed flag that a restart can do without. A value that cannot be parsed does not end
// the command. It is recorded, and the flag keeps its default.
type lenientFlag struct {
	documentedFlag
	withoutVariable cli.Flag
	expected        string // describes the valid values
	parseErrors     flagErrors
}

// lenient returns the lenient form of each typed flag. The flags of a string accept any value already.
func (w flagErrors) lenient(flags []cli.Flag) []cli.Flag {
	flags = slices.Clone(flags)
	for i, f := range flags {
		switch typed := f.(type) {
		case *cli.BoolFlag:
			typed.DisableDefaultText = true
			plain := *typed
			plain.EnvVars = nil
			flags[i] = &lenientFlag{typed, &plain, "true or false", w}
		case *cli.DurationFlag:
			plain := *typed
			plain.EnvVars = nil
			flags[i] = &lenientFlag{typed, &plain, "a duration with a unit, such as 90s or 5m", w}
		case *cli.Uint64Flag:
			plain := *typed
			plain.EnvVars = nil
			flags[i] = &lenientFlag{typed, &plain, "a number from 0 up", w}
		}
	}
	return flags
}

// Apply reads the variable and registers the flag.
func (f *lenientFlag) Apply(set *flag.FlagSet) error {
	name := f.Names()[0]
	if f.documentedFlag.Apply(set) != nil {
		f.parseErrors[name] = fmt.Errorf("%s is not %s", f.GetEnvVars()[0], f.expected)
		if err := f.withoutVariable.Apply(set); err != nil {
			return err
		}
	}
	registered := set.Lookup(name)
	if getter, ok := registered.Value.(flag.Getter); ok {
		registered.Value = lenientValue{getter, f}
	}
	return nil
}

// lenientValue is the value of a lenientFlag.
type lenientValue struct {
	flag.Getter
	of *lenientFlag
}

// Set records whether the text is valid. It never fails.
func (v lenientValue) Set(text string) error {
	name := v.of.Names()[0]
	before := v.Getter.String()
	delete(v.of.parseErrors, name)
	if v.Getter.Set(text) != nil {
		var hint string
		if _, isDuration := v.Get().(time.Duration); isDuration && text != "" && strings.Trim(text, "0123456789") == "" {
			hint = fmt.Sprintf("did you mean --%s=%ss?", name, text)
		}
		v.of.parseErrors[name] = exit.UsageWithHints(fmt.Sprintf("--%s %q is not %s", name, text, v.of.expected), hint)
		return v.Getter.Set(before) // A failed Set leaves zero, and a --replace-after of 0 is a real setting.
	}
	return nil
}

// String is also called on the zero value, by package flag.
func (v lenientValue) String() string {
	if v.Getter == nil {
		return ""
	}
	return v.Getter.String()
}

// IsBoolFlag tells package flag that the next word is not this flag's value.
func (v lenientValue) IsBoolFlag() bool { return !v.of.TakesValue() }
